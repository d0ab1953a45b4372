import type { Command } from 'commander'
import { highestOf } from '../../base/lists.ts'

/** The usual commands, each with an example of its arguments. */
const USUAL_COMMANDS: readonly (readonly [example: string, about: string])[] = [
  ['start --protocols all', 'start a broker, with its dashboard'],
  ['demo', 'try a temporary broker with a small shop'],
  ['status', 'show rates, backlogs and problems'],
  ['doctor', 'check a cluster, and explain what to do'],
  ['topic list', 'topics; also show, create, delete'],
  ['queue list', 'AMQP and JMS queues; also show, create, delete'],
  ['group list', 'consumer groups with their lag'],
  ['message send orders hi', 'send a message'],
  ['tail orders', 'print messages as they arrive'],
  ['context create prod HOST:PORT', 'save a cluster with its user and TLS'],
]

const WIDTH_MAX = 80

/** Returns the help of `ternmq` itself, which fits a terminal of 24 lines. */
export function shortHelp(program: Command, terminalWidth: number): string {
  const help = program.createHelp()
  const width = Math.min(terminalWidth, WIDTH_MAX)
  help.prepareContext({ helpWidth: width })
  const others = new Set(program.commands.map((each) => each.name()))
  const usual = USUAL_COMMANDS.filter(([example]) => others.delete(example.split(' ')[0] ?? ''))
  const termWidth = highestOf(usual.map(([example]) => example.length))
  const lines = [
    'Usage: ternmq [-n HOST:PORT | --context NAME] [--json] <command>',
    program.description(),
  ].map((line) => help.boxWrap(line, width))
  const hints = [
    'ternmq help all describes all commands, and ternmq help COMMAND one of them.',
    'ternmq --help-all shows all settings, and ternmq --version the version.',
  ].map((line) => help.boxWrap(line, width))
  return [
    ...lines,
    '',
    ...usual.map(([example, about]) => help.formatItem(example, termWidth, about, help)),
    '',
    help.boxWrap(`More: ${[...others].sort().join(', ')}`, width),
    '',
    ...hints,
    '',
  ].join('\n')
}
