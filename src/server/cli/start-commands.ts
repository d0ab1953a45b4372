import { Argument, type Command, Option } from 'commander'
import { environmentName, flagName } from '../config/config.ts'
import {
  isSettingName,
  mainSettings,
  type SettingName,
  settingHeadings,
  settingNames,
  settingOf,
} from '../config/settings.ts'
import { settingNameOf } from '../config/settings-file.ts'
import { refuseMisspelt, refuseUnsupported, withCurrentNames } from '../config/unsupported-settings.ts'
import type { ServerPart } from './server-records.ts'
import type { ConfigPrintMode, ServerSelection } from './start.ts'

/** A command that starts a server, unless a subcommand follows, as in `ternmq broker list`. */
interface StartCommand {
  readonly name: string
  /** The name of the matching RocketMQ script, without `.sh`; the same as `name` if there is none. */
  readonly alias: string
  readonly about: string
  readonly parts: ServerSelection
}

const startCommands: readonly StartCommand[] = [
  {
    name: 'start',
    alias: 'start',
    about: 'start NameServer and broker in one process',
    parts: { hasNamesrv: true, hasBroker: true },
  },
  {
    name: 'namesrv',
    alias: 'mqnamesrv',
    about: 'start a NameServer',
    parts: { hasNamesrv: true, hasBroker: false },
  },
  {
    name: 'broker',
    alias: 'mqbroker',
    about: 'start a broker',
    parts: { hasNamesrv: false, hasBroker: true },
  },
]

const HELP_FOOTER = `
Each setting is also an environment variable (--listen-port: TERNMQ_LISTEN_PORT) and a key of the file (listenPort).
Order of precedence: flag, environment, change at run time, file, default.`

const NAMESRV_HELP_FOOTER = `
Each setting is also an environment variable (--namesrv-port: TERNMQ_NAMESRV_PORT) and a key of the file (namesrvPort).
Order of precedence: flag, environment, change at run time, file, default.
The flag --listen-port sets the port too, as listenPort does for RocketMQ's NameServer.`

const HELP_ALL = '--help-all'

/** Names the origin of `name=value` arguments in error messages. */
const argumentOriginText = (): string => 'on the command line'

/** The main settings that apply to a NameServer without a broker. */
const mainSettingsOfNamesrv: ReadonlySet<SettingName> = new Set<SettingName>([
  'bindAddress',
  'namesrvPort',
  'httpPort',
  'storePathRootDir',
  'authenticationEnabled',
  'authorizationEnabled',
  'tlsServerCertPath',
  'tlsServerKeyPath',
  'logLevel',
  'logFormat',
])

/**
 * Adds the commands that start servers, with setting flags only for the called one.
 * @param word the called command. `completion` needs the settings of all
 * @returns whether a server is started, which needs no other commands
 */
export function addStartCommands(
  program: Command,
  argv: readonly string[],
  word: string | undefined,
): boolean {
  const [first = '', next = '-'] = argv
  const isCalled = ({ name, alias }: StartCommand): boolean => word === name || word === alias
  // Hide options only in help, because hidden ones are also left out of completions and suggestions.
  const shown = argv.includes(HELP_ALL) || !isHelpWanted(argv) ? 'all' : 'main'
  for (const each of startCommands) {
    const command = addStart(program, each)
    if (isCalled(each) || word === 'completion') addSettings(command, shown, each.parts)
  }
  addShutdown(program)
  return startCommands.some(isCalled) && first === word && /^-|=/.test(next) && !isHelpWanted(argv)
}

function addShutdown(program: Command): void {
  program
    .command('mqshutdown')
    .description('stop your brokers or NameServers on this machine')
    .addArgument(new Argument('<part>', 'what to stop').choices(['broker', 'namesrv']))
    .addHelpText(
      'after',
      '\nThe command waits until they have ended. A process of ternmq start has both parts.',
    )
    .action(async (part: ServerPart) => (await import('./server-parts.ts')).shutdown(part))
}

function isHelpWanted(argv: readonly string[]): boolean {
  return argv[0] === 'help' || argv.some((word) => ['-h', '--help', HELP_ALL].includes(word))
}

function addStart(program: Command, { name, alias, about, parts }: StartCommand): Command {
  const command = program
    .command(name)
    .description(about)
    .option(
      '-c, --config-file <path>',
      'settings file: broker.conf (properties), or YAML if the name ends in .yaml or .yml',
    )
    .option(
      '-n, --namesrv <addresses>',
      'NameServers to register with, host:port joined by ; or , (same as --namesrv-addr)',
    )
    .option('-p, --print-config', 'print all settings as a properties file and exit')
    .option('-m, --print-main-config', 'like -p, for the main settings only')
    .option('--insecure-open', 'allow listening beyond loopback without authentication')
    .addHelpText('after', parts.hasBroker ? HELP_FOOTER : NAMESRV_HELP_FOOTER)
  if (alias !== name) command.alias(alias)
  // Accept and ignore this flag from RocketMQ 5's quick start: every broker serves gRPC anyway.
  if (parts.hasBroker) command.addOption(new Option('--enable-proxy').hideHelp())
  if (parts.hasNamesrv && parts.hasBroker) addMachineOptions(command)
  command.argument(
    name === 'start' ? '[setting...]' : '[verb...]',
    name === 'start'
      ? 'settings as name=value, as in a settings file'
      : 'a command for a running server, see below; or settings as name=value',
  )
  return command.action(async (words: readonly string[], own: Record<string, unknown>) => {
    const other = words.find((each) => !each.includes('='))
    if (other !== undefined) command.error(unknownVerbText(command, other))
    const options = { ...command.parent?.opts(), ...own }
    const notes: string[] = []
    const { start } = await import('./server-parts.ts')
    return start(
      {
        flags: { ...settingsIn(words, notes), ...flagsOf(options) },
        file: typeof options.configFile === 'string' ? options.configFile : undefined,
        isInsecureOpen: options.insecureOpen === true,
        isTemporary: options.temporary === true,
        environment: process.env,
      },
      {
        ...parts,
        notes,
        shards: typeof options.shards === 'string' ? options.shards : undefined,
        replicas: typeof options.replicas === 'string' ? options.replicas : undefined,
        joins: options.join === true,
        printed: printModeOf(options),
      },
    )
  })
}

/** Adds the options that only `ternmq start` has, which runs all servers of a machine. */
function addMachineOptions(command: Command): void {
  command
    .option(
      '--shards <count>',
      'number of brokers, each in its own process. auto: as many as the store has, or one per core in a new store',
    )
    .option(
      '--replicas <count>',
      'start a Raft group of this many brokers on this machine, for trials and tests. With --shards, one group per shard',
    )
    .addOption(
      new Option(
        '--join',
        'add this empty machine to the cluster of -n. It runs no broker until it gets members',
      ).conflicts(['shards', 'replicas']),
    )
    .addOption(
      new Option(
        '--temporary',
        'for test suites: use free ports and a temporary store, print the addresses as one line of JSON, and end with the parent process',
      ).conflicts(['join', 'printConfig', 'printMainConfig']),
    )
}

function printModeOf({ printConfig, printMainConfig }: Record<string, unknown>): ConfigPrintMode {
  if (printConfig === true) return 'all'
  return printMainConfig === true ? 'main' : undefined
}

/** Returns the error text for an unexpected argument of a start command, such as an unknown or misplaced subcommand. */
function unknownVerbText(command: Command, verb: string): string {
  if (command.name() === 'start')
    return `error: ternmq start: unexpected argument ${verb}. Give settings as flags or as name=value`
  const known = command.commands.map((each) => each.name()).join(', ')
  const isThere = known === '' || command.commands.some((each) => each.name() === verb)
  const reason = isThere
    ? `put ${verb} directly after ${command.name()}, before all flags`
    : `unknown verb ${verb}. Verbs: ${known}`
  return `error: ternmq ${command.name()}: ${reason}`
}

/**
 * Adds an option for each setting, under the headings of docs/reference/settings.md. Help shows all, or the
 * main ones.
 */
function addSettings(
  command: Command,
  shown: 'all' | 'main',
  { hasBroker, hasNamesrv }: ServerSelection,
): void {
  const isMain = (name: SettingName): boolean =>
    mainSettings.has(name) &&
    (hasNamesrv || name !== 'namesrvPort') &&
    (hasBroker || mainSettingsOfNamesrv.has(name))
  let heading = ''
  for (const name of settingNames) {
    const { about, form, isSecret } = settingOf(name)
    heading = settingHeadings[name] ?? heading
    if (isSecret) {
      refuseSecretFlag(command, name)
      continue
    }
    const flags = `--${flagName(name)} <${form.replace(/[<>]/g, '')}>`
    const option = new Option(flags, `${about}${detailsOf(name, shown)}`).helpGroup(`${heading}:`)
    command.addOption(option.hideHelp(shown === 'main' && !isMain(name)))
  }
  const all = `print help with all ${settingNames.length} settings`
  // Hide --help-all from the short help's option list, because its last line mentions the option.
  const option = new Option(HELP_ALL, all).hideHelp(shown === 'main')
  command.addOption(option).on('option:help-all', () => command.help())
  if (shown === 'main') command.addHelpText('after', `${HELP_ALL} shows all ${settingNames.length} settings.`)
}

/** Adds a hidden flag that only raises an error, for a secret setting: other users can see the command line. */
function refuseSecretFlag(command: Command, name: SettingName): void {
  const flag = flagName(name)
  command
    .addOption(new Option(`--${flag} [secret]`).hideHelp())
    .on(`option:${flag}`, () =>
      command.error(
        `error: ${name} is a secret, so it is no flag. Set it in the settings file, or as ${environmentName(name)}`,
      ),
    )
}

/** Bounds, unit and default of a setting: ` (0 to 65535, default 9876)`. */
function detailsOf(name: SettingName, shown: 'all' | 'main'): string {
  const { bounds, fallback, form } = settingOf(name)
  const details = [
    ...(form === '<n>' || (shown === 'all' && form === '<text>') ? [bounds] : []),
    ...(fallback === '' ? [] : [`default ${String(fallback)}`]),
  ]
  return details.length === 0 ? '' : ` (${details.join(', ')})`
}

/**
 * Parses settings given as `name=value` arguments, as in RocketMQ's tutorials (`autoCreateTopicEnable=true`). RocketMQ
 * ignores all such arguments, so unknown names are no error here.
 * @param notes receives a warning for each ignored argument
 * @throws MqError badSetting for a setting that a settings file would always refuse
 */
function settingsIn(words: readonly string[], notes: string[]): Record<string, string> {
  const texts: Record<string, string> = {}
  for (const word of words) {
    const [name = '', value = ''] = word.split(/=(.*)/s, 2)
    texts[settingNameOf(name)] = value
  }
  refuseUnsupported(texts, argumentOriginText)
  const unknown = Object.keys(texts).filter((name) => !isSettingName(name))
  refuseMisspelt(unknown, argumentOriginText)
  const settings: Record<string, string> = {}
  for (const [name, value] of Object.entries(withCurrentNames(texts))) {
    // Ignore secret settings, because other users of the machine can see the command line.
    if (isSettingName(name) && !settingOf(name).isSecret) settings[name] = value
    else {
      const reason = isSettingName(name)
        ? 'secrets must be in the settings file or the environment'
        : 'unknown setting'
      notes.push(`ignored ${name}=...: ${reason}`)
    }
  }
  return settings
}

/** Settings that were given as flags, by name. */
function flagsOf(options: Record<string, unknown>): Record<string, string> {
  const flags: Record<string, string> = {}
  if (typeof options.namesrv === 'string') flags.namesrvAddr = options.namesrv
  for (const name of settingNames) {
    const value = options[optionKey(name)]
    if (typeof value === 'string') flags[name] = value
  }
  return flags
}

/** Name under which commander returns the value of a flag: `--broker-ip1` is brokerIp1. */
function optionKey(name: SettingName): string {
  return flagName(name).replace(/-([a-z0-9])/g, (_, letter: string) => letter.toUpperCase())
}
