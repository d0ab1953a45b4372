import { declaredWord, verbAliases } from '#ternmq/admin/cli/standard-verbs.ts'
import type { Option } from '#ternmq/admin/option.ts'
import type { Verb } from '#ternmq/admin/verb.ts'
import { nouns } from '#ternmq/server/commands.ts'
import { flagName } from '#ternmq/server/config/config.ts'
import { verbs } from '#ternmq/server/offers.ts'

/** The commands that matter most, with an example of each. */
const mainCommands: Readonly<Record<string, string>> = {
  doctor: 'ternmq doctor',
  'topic create': 'ternmq topic create orders --queues 8',
  'topic status': 'ternmq topic status orders',
  'group list': 'ternmq group list',
  'group progress': 'ternmq group progress billing --clients',
  'message send': 'ternmq message send orders hello --tag new --keys order-7',
  'message find': 'ternmq message find orders order-7',
  tail: 'ternmq tail orders --grep order-7',
  'offset reset': 'ternmq offset reset billing orders --to now-1h --preview',
  'dlq redrive': 'ternmq dlq redrive billing --dry-run',
}

/** Returns docs/reference/verbs.md: all commands with their options. */
export function verbsDoc(): string {
  const alone = verbs.filter(({ noun }) => noun === '')
  return [
    '# Commands',
    '',
    'Start with these ten:',
    '',
    '| command | purpose |',
    '|---|---|',
    ...Object.entries(mainCommands).map(([name, example]) => `| \`${example}\` | ${aboutOf(name)} |`),
    '',
    'The tables below list all commands. Each accepts `-n`, `--context` and `--json` too. Commands marked with ! ask for confirmation, or require `--yes`. [Command line](../tools/cli.md) describes these options.',
    '',
    '## Aliases',
    '',
    'The HTTP API and MCP have only the names on the right.',
    '',
    '| command | same as |',
    '|---|---|',
    ...Object.entries(verbAliases).flatMap(([noun, aliases]) =>
      Object.entries(aliases).map(([name, { narrowed, of }]) => {
        const flag = narrowed ? ` --${flagName(narrowed.by)}` : ''
        return `| \`${noun} ${name}\` | \`${declaredWord(noun)} ${of}${flag}\` |`
      }),
    ),
    '',
    '## Without a noun',
    '',
    ...tableOf(alone),
    ...Object.entries(nouns).flatMap(([noun, about]) => [
      '',
      `## ${noun}`,
      '',
      `${about[0]?.toUpperCase()}${about.slice(1)}.`,
      '',
      ...tableOf(verbs.filter((verb) => verb.noun === noun)),
    ]),
    '',
  ].join('\n')
}

/** @throws RangeError if the command does not exist */
function aboutOf(command: string): string {
  const verb = verbs.find(({ noun, name }) => [noun, name].filter(Boolean).join(' ') === command)
  if (!verb) throw new RangeError(`there is no command "${command}"`)
  return verb.about
}

function tableOf(of: readonly Verb[]): string[] {
  return ['| command | purpose | options |', '|---|---|---|', ...of.map(rowOf)]
}

function rowOf({ noun, name, about, options, positional, destroys }: Verb): string {
  const words = positional.map((each) =>
    options[each]?.isRequired ? `<${flagName(each)}>` : `[${flagName(each)}]`,
  )
  const flags = Object.entries(options).filter(([each]) => !positional.includes(each))
  const shown = flags.map(([each, option]) => `\`${flagText(each, option)}\``).join(', ')
  const verb = [noun, name, ...words].filter(Boolean).join(' ')
  return `| \`${verb}\`${destroys ? ' !' : ''} | ${about} | ${shown.replaceAll('|', '\\|')} |`
}

function flagText(name: string, { form }: Option<unknown>): string {
  return form === '' ? `--${flagName(name)}` : `--${flagName(name)} ${form}`
}
