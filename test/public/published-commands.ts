import type { Command, Option } from 'commander'
import type { Entry } from './entry.ts'
import { flagName, settingNames, verbs } from './product.ts'

/** Commands with their arguments and flags. Flags for settings are in the list of settings. */
export function publishedCommands(program: Command): Entry[] {
  const name = program.name()
  const help = program.createHelp()
  const flags = help.visibleOptions(program).map((each) => flagEntry(each, name))
  // the help lists `broker` and `namesrv` twice: as servers and as nouns
  const names = new Set<string>()
  const commands = help.visibleCommands(program).filter((each) => {
    const isFirst = !names.has(each.name())
    names.add(each.name())
    return isFirst
  })
  return [
    ...[entry(name, ['command']), ...flags],
    ...commands.flatMap((each) => commandEntries(each, `${name} ${each.name()}`, program)),
    ...mqadminEntries(`${name} mqadmin`),
  ]
}

function commandEntries(command: Command, name: string, program: Command): Entry[] {
  const settings = new Set(settingNames.map((each) => `--${flagName(each)}`))
  // shared flags are listed as facts of the command
  const shared = new Set(program.options.map(({ flags }) => flags))
  const [common, own] = [
    command.options.filter(({ flags }) => shared.has(flags)),
    command.options.filter(({ flags, long }) => !shared.has(flags) && !settings.has(long ?? '')),
  ]
  const aliases = command.aliases().map((each) => `alias ${each}`)
  return [
    entry(name, ['command', ...aliases, ...common.map(({ long }) => String(long))]),
    ...command.registeredArguments.map((each, index) => ({
      ...entry(
        `${name}(${index + 1} ${each.name()})`,
        valueFacts(name, each.name(), each.variadic ? 'texts' : 'text'),
      ),
      isOptional: !each.required,
      isGiven: true,
    })),
    ...own.map((each) => flagEntry(each, name)),
    ...command.commands.flatMap((each) => commandEntries(each, `${name} ${each.name()}`, program)),
  ]
}

function flagEntry({ flags, long, mandatory, short }: Option, command: string): Entry {
  // name of the value in the help; switches have none
  const form = /<(.*)>/.exec(flags)?.[1]
  const facts = form === undefined ? ['switch'] : valueFacts(command, String(long).slice(2), form)
  return {
    ...entry(`${command} ${long}`, short ? [...facts, short] : facts),
    isOptional: !mandatory,
    isGiven: true,
  }
}

/**
 * Type and default of a value. For verbs they come from the table of verbs, as commander has them
 * only in descriptions.
 * @param form `n`, the allowed values, or a name for a text
 */
function valueFacts(command: string, flag: string, form: string): string[] {
  const verb = verbs.find(({ noun, name }) => command === `ternmq ${noun === '' ? name : `${noun} ${name}`}`)
  const option = Object.entries(verb?.options ?? {}).find(([name]) => flagName(name) === flag)?.[1]
  const words = (option?.form ?? form).replace(/[<>]/g, '').split('|')
  const types = words.length > 1 ? words : [words[0] === 'n' ? 'integer' : 'text']
  const initial = option?.fallback ?? ''
  return initial === '' ? types : [...types, `default ${String(initial)}`]
}

/** Subcommands of RocketMQ's mqadmin with all names of their flags. */
function mqadminEntries(command: string): Entry[] {
  return verbs.flatMap(({ mqadmin }) =>
    mqadmin.map(({ name, flags }) => {
      const names = Object.keys(flags).flatMap((each) => each.split(','))
      return entry(`${command} ${name}`, [
        'command',
        ...names.map((each) => `${each.length === 1 ? '-' : '--'}${each}`),
      ])
    }),
  )
}

function entry(name: string, facts: readonly string[]): Entry {
  return { name, facts, isOptional: false, isGiven: false, isReceived: false }
}
