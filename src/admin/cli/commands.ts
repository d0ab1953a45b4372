import { Command, Help, Option } from 'commander'
import { MqError } from '../../base/errors.ts'
import { flagOf, type Option as VerbOption } from '../option.ts'
import type { Verb } from '../verb.ts'
import { addContexts } from './context-commands.ts'
import { targetOf } from './contexts.ts'
import type { CliEnvironment } from './environment.ts'
import { show } from './screen.ts'
import { aliasNouns, type NamedVerb, namedVerbsOf } from './standard-verbs.ts'
import { suggestSubcommands } from './suggestions.ts'

/**
 * Registers only the commands of the typed noun or shortcut, so that the CLI starts faster.
 * @param onDone called with the exit code
 */
export function addCalledVerbs(
  program: Command,
  environment: CliEnvironment,
  verbs: readonly Verb[],
  onDone: (exitCode: number) => void,
): void {
  addSharedOptions(program)
  const noun = verbs[0]?.noun ?? ''
  const parent = noun === '' ? program : addNoun(program, noun, environment.commands.nouns[noun] ?? '')
  for (const named of namedVerbsOf(noun, verbs)) addVerb(parent, named, environment, onDone)
}

function addSharedOptions(program: Command): void {
  program.enablePositionalOptions()
  for (const option of sharedOptions()) program.addOption(option)
}

/**
 * Registers the admin commands with the CLI.
 * @param verbs the loaded commands; help lists only the nouns and shortcuts of the rest
 * @param onDone called with the exit code
 */
export function addAdminCommands(
  program: Command,
  environment: CliEnvironment,
  verbs: readonly Verb[],
  onDone: (exitCode: number) => void,
): void {
  addSharedOptions(program)
  const listed: Command[] = []
  const nouns = Object.entries(environment.commands.nouns).flatMap((entry) => [
    entry,
    ...Object.entries(aliasNouns).flatMap(([noun, { about, of }]) =>
      of === entry[0] ? [[noun, about] as const] : [],
    ),
  ])
  for (const [noun, about] of nouns) {
    const heading = rocketmqNouns.has(noun) ? 'RocketMQ only:' : 'Cluster commands:'
    program.commandsGroup(heading)
    // `ternmq broker` alone starts a broker, so that command exists already.
    const server = program.commands.find((each) => each.name() === noun)
    const command = server ? withVerbsFirst(server) : addNoun(program, noun, about)
    listed.push(server ? new Command(noun).description(about).helpGroup(heading) : command)
    for (const named of namedVerbsOf(noun, verbs)) addVerb(command, named, environment, onDone)
  }
  listNouns(suggestSubcommands(program), listed)
  program.commandsGroup('Shortcuts:')
  for (const named of namedVerbsOf('', verbs)) addVerb(program, named, environment, onDone)
  listShortcuts(program, environment)
  program.commandsGroup('Command line:').helpCommand('help [command]', 'print help for a command')
  addContexts(program, environment)
  addMqadmin(program, environment, onDone)
  program
    .command('completion')
    .description('print a script that completes commands in bash, zsh or fish')
    .argument('<shell>', 'bash, zsh or fish')
    .action(async (shell: string) => {
      const { completionScript } = await import('./completion.ts')
      show(environment, completionScript(program, shell, verbs))
    })
}

/** Adds a placeholder command for each shortcut whose code is not loaded, so that help lists it. */
function listShortcuts(program: Command, environment: CliEnvironment): void {
  const added = new Set(program.commands.map((each) => each.name()))
  for (const [name, about] of Object.entries(environment.commands.shortcuts))
    if (!added.has(name)) program.command(name).description(about)
}

/** Lists the command groups (nouns) in help in their order, including those that also start a server. */
function listNouns(program: Command, nounCommands: readonly Command[]): void {
  program.configureHelp({
    ...program.configureHelp(),
    visibleCommands(command) {
      const visible = Help.prototype.visibleCommands.call(this, command)
      if (command !== program) return visible
      const others = visible.filter((each) => !nounCommands.includes(each))
      const servers = others.filter((each) => each.helpGroup() === 'Servers:')
      return [...servers, ...nounCommands, ...others.filter((each) => !servers.includes(each))]
    },
  })
}

/** Makes the help of a server command list its subcommands above its many settings. */
function withVerbsFirst(server: Command): Command {
  return server.configureHelp({
    ...server.configureHelp(),
    formatHelp(command, helper) {
      const text = Help.prototype.formatHelp.call(this, command, helper)
      const [optionsAt, verbsAt] = [text.indexOf('\nOptions:'), text.indexOf('\nCommands:')]
      if (verbsAt < 0) return text
      return text.slice(0, optionsAt) + text.slice(verbsAt) + text.slice(optionsAt, verbsAt)
    },
  })
}

function addNoun(program: Command, noun: string, about: string): Command {
  const command = suggestSubcommands(program.command(noun).description(about))
  command.showHelpAfterError(`(See ternmq ${noun} --help.)`)
  // Accept shared options before the subcommand too: `ternmq topic -n ... list`.
  for (const option of sharedOptions()) command.addOption(option.hideHelp())
  return command
}

function addMqadmin(program: Command, environment: CliEnvironment, onDone: (exitCode: number) => void): void {
  program
    .command('mqadmin')
    .description("run a sub-command of RocketMQ's mqadmin, with its own flags")
    .argument('[words...]', 'sub-command and flags')
    .allowUnknownOption()
    .helpOption(false)
    .action(async (words: string[]) => {
      const { namesrv, context, json } = program.opts<SharedFlags>()
      const where = { namesrv, context, isJson: json === true }
      const { runMqadmin } = await import('./mqadmin.ts')
      onDone(await runMqadmin(words, where, environment))
    })
}

/** Command groups for features that only RocketMQ has. Help lists them last. */
const rocketmqNouns: ReadonlySet<string> = new Set(['controller', 'container', 'rocksdb'])

/** Options of every verb. They are also accepted before the verb. */
interface SharedFlags {
  readonly namesrv?: string
  readonly context?: string
  readonly json?: boolean
}

function sharedOptions(): Option[] {
  return [
    rejectRepeats(
      new Option('-n, --namesrv <addresses>', 'NameServers of the cluster, host:port joined by ;'),
    ),
    rejectRepeats(new Option('--context <name>', 'use the cluster of this context (see ternmq context)')),
    new Option('--json', 'print JSON'),
  ]
}

function addVerb(
  parent: Command,
  { name: typedName, sameAs, verb }: NamedVerb,
  environment: CliEnvironment,
  onDone: (exitCode: number) => void,
): void {
  const command = parent.command(typedName).description(verb.about)
  if (sameAs !== undefined) command.summary(`same as ${sameAs}`)
  for (const name of verb.positional) {
    const option = verb.options[name] as VerbOption<unknown>
    const shown = flagOf(name)
    command.argument(option.isRequired ? `<${shown}>` : `[${shown}]`, option.about)
  }
  for (const [name, option] of Object.entries(verb.options)) {
    if (!verb.positional.includes(name)) command.addOption(commandOption(name, option))
    if (option.form === '' && option.fallback === undefined)
      command.option(`--no-${flagOf(name)}`, `turn --${flagOf(name)} off`)
  }
  for (const option of sharedOptions()) command.addOption(option)
  command.showHelpAfterError(`(${usageOf(parent, command)}. See --help.)`)
  // A local command without options only prints what to use instead, so let it accept any arguments.
  if (verb.isLocal && Object.keys(verb.options).length === 0)
    command.allowExcessArguments().allowUnknownOption()
  if (verb.destroys) command.option('--yes', 'do not ask for confirmation')
  command.action(async (...args: unknown[]) => {
    const own = args[verb.positional.length] as Readonly<Record<string, unknown>>
    const flags = { ...parent.parent?.opts(), ...parent.opts(), ...own }
    const given = optionTextsOf(verb, args.slice(0, verb.positional.length), flags)
    const target = await targetOf(environment, {
      namesrv: stringOrUndefined(flags.namesrv),
      context: stringOrUndefined(flags.context),
    })
    const options = { ...target, isJson: flags.json === true, isSure: flags.yes === true }
    // Imported lazily, so that printing help does not load the client.
    const { runVerb } = await import('./run-verb.ts')
    onDone(await runVerb(verb, given, { options, environment }))
  })
}

function usageOf(parent: Command, command: Command): string {
  const words = command.registeredArguments.map((each) =>
    each.required ? `<${each.name()}>` : `[${each.name()}]`,
  )
  return ['Usage: ternmq', parent.parent ? parent.name() : '', command.name(), ...words]
    .filter(Boolean)
    .join(' ')
}

function commandOption(
  name: string,
  { about, form, fallback, isRequired, joiner }: VerbOption<unknown>,
): Option {
  const initial =
    fallback === undefined || fallback === '' || form === '' ? '' : ` (default ${String(fallback)})`
  const value = form === '' ? '' : ` <${form.replace(/[<>]/g, '')}>`
  const option = new Option(`--${flagOf(name)}${value}`, `${about}${initial}`)
  if (joiner !== undefined)
    option.argParser((next, before: string | undefined) =>
      before === undefined ? next : before + joiner + next,
    )
  else if (form !== '') rejectRepeats(option)
  return isRequired ? option.makeOptionMandatory() : option
}

/** Makes an option reject a second value, which would silently replace the first one. */
function rejectRepeats(option: Option): Option {
  return option.argParser((next, before: string | undefined) => {
    if (before === undefined || before === next) return next
    throw new MqError('invalidParameter', `${option.long} is given twice with different values. Remove one.`)
  })
}

function optionTextsOf(
  verb: Verb,
  positional: readonly unknown[],
  flags: Readonly<Record<string, unknown>>,
): Record<string, string> {
  const given: Record<string, string> = {}
  for (const [index, name] of verb.positional.entries()) {
    const value = stringOrUndefined(positional[index])
    if (value !== undefined) given[name] = value
  }
  for (const name of Object.keys(verb.options)) {
    const value = flags[name]
    if (typeof value === 'string' || typeof value === 'boolean') given[name] = String(value)
  }
  return given
}

function stringOrUndefined(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined
}
