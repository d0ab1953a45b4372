import { Command, CommanderError, Help } from 'commander'
import { calledWord } from '../../admin/cli/words.ts'
import { terminalWidth } from '../../admin/output/terminal.ts'
import { checkStates } from '../../admin/verb.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import { PRODUCT_DESCRIPTION, RELEASE } from '../../base/release.ts'
import { terminalMessage, terminalText } from '../../base/written/terminal-text.ts'
import { isVerbWord } from '../commands.ts'
import { shortHelp } from './short-help.ts'

/** Exit code for a wrong command line, the same as that of the verbs (docs/tools/cli.md). */
const USAGE_EXIT_CODE = 2

/** The minimum width of the description column in help. If it is narrower, descriptions go below their flags. */
const TEXT_WIDTH_MIN = 40

/** Matches the line breaks that commander itself puts into errors. Other line breaks come from the user's arguments. */
const COMMANDER_LINE_BREAK = /\n(?=\(Did you mean |$)/

/** The command groups whose names also start a server: `ternmq broker` and `ternmq namesrv`. */
const serverNouns: ReadonlySet<string> = new Set(['broker', 'namesrv'])

/** Runs the command line: `ternmq start | namesrv | broker`, and the commands for operators. */
export async function runCli(words: readonly string[]): Promise<void> {
  const argv = withHelpFlag(words)
  // Exit quietly if the reader has closed the pipe, as in `ternmq topic list | head`.
  process.stdout.on('error', (error) => {
    if (errnoOf(error) === 'EPIPE') process.exit()
    throw error
  })
  const program = new Command('ternmq')
    .description(PRODUCT_DESCRIPTION)
    .version(RELEASE.version)
    .exitOverride()
    .commandsGroup('Servers:')
    .configureHelp({ formatItem, subcommandTerm })
    .configureOutput({
      outputError: (text, write) =>
        write(text.split(COMMANDER_LINE_BREAK).map(redactFlagValue).map(terminalMessage).join('\n')),
      getOutHelpWidth: () => terminalWidth(process.stdout),
      getErrHelpWidth: () => terminalWidth(process.stderr),
    })
    .showHelpAfterError('(See ternmq --help, or ternmq <command> --help.)')
  if (isHelpOfAll(words)) program.addHelpText('after', EXAMPLES)
  else
    program.helpInformation = (context) =>
      shortHelp(program, terminalWidth(context?.error ? process.stderr : process.stdout))
  const word = calledWord(argv)
  // Load only the code that the called command needs.
  const isVerb = word !== undefined && isVerbWord(word) && !serverNouns.has(word)
  const isStart = !isVerb && (await import('./start-commands.ts')).addStartCommands(program, argv, word)
  if (!isStart) await (await import('./admin-cli.ts')).addAdminCli(program, word, isVerb)
  await parse(program, argv, word)
}

/** Hides the value in an error about an unknown `--flag=value`: it can be a secret, and errors reach logs. */
function redactFlagValue(error: string): string {
  return error.replace(/^(error: unknown option '[^=]*)=.*/s, "$1=...'")
}

/** Rewrites help requests that the commander package does not support into a command with `--help`. */
function withHelpFlag(words: readonly string[]): readonly string[] {
  if (words[0] === HELP_ALL) return ['start', HELP_ALL]
  if (isHelpOfAll(words)) return ['--help']
  // Rewrite `help topic list` to `topic list --help`, because commander would print the help of `topic`.
  return HELP_WORDS.has(words[0] ?? '') && words.length > 1 ? [...words.slice(1), '--help'] : words
}

const HELP_WORDS: ReadonlySet<string> = new Set(['help', '--help', '-h'])

function isHelpOfAll([first = '', second]: readonly string[]): boolean {
  return HELP_WORDS.has(first) && (second === 'all' || second === '--all')
}

/** Runs the command that is called, and sets the exit code. */
async function parse(program: Command, argv: readonly string[], word: string | undefined): Promise<void> {
  if (word !== undefined && stopWords.has(word)) {
    process.stderr.write(`ternmq: unknown command ${word}. ${STOP_HELP}\n`)
    process.exitCode = USAGE_EXIT_CODE
    return
  }
  try {
    // Pass an unknown command alone, because with --help commander would print the main help, not an error.
    const isUnknown = word !== undefined && !knownWords(program).includes(word)
    await program.parseAsync(isUnknown ? [word] : [...argv], { from: 'user' })
  } catch (error) {
    process.exitCode = exitCodeOf(error)
    // Commander has already printed its own errors.
    if (!(error instanceof CommanderError))
      process.stderr.write(`ternmq: ${terminalMessage(messageOf(error))}\n`)
    if (word !== 'check' || process.exitCode === 0) return
    // Report UNKNOWN on stdout: monitoring systems show only that, and read exit codes 1 and 2 as check states.
    const isHelp = error instanceof CommanderError && error.code === 'commander.help'
    const reason = isHelp ? 'name a check' : messageOf(error).replace(/^error: /, '')
    process.stdout.write(`UNKNOWN: ${terminalText(reason.split('\n')[0] ?? '')}\n`)
    process.exitCode = checkStates.indexOf('UNKNOWN')
  }
}

/** The commands that users guess for stopping a server. They do not exist, and print a hint. */
const stopWords: ReadonlySet<string> = new Set(['shutdown', 'stop'])

const STOP_HELP =
  'To stop a server, press Ctrl+C in its terminal, send it SIGTERM (kill PID), or run ternmq mqshutdown broker. A service is stopped by its manager, for example systemctl stop.'

function knownWords(program: Command): string[] {
  return ['help', ...program.commands.flatMap((command) => [command.name(), ...command.aliases()])]
}

function exitCodeOf(error: unknown): number {
  if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : USAGE_EXIT_CODE
  return error instanceof MqError && error.kind === 'invalidParameter' ? USAGE_EXIT_CODE : 1
}

const EXAMPLES = `
Examples:
  ternmq start                                    NameServer and broker
  ternmq start --protocols all                    also the other protocols
  ternmq start --flush-disk-type SYNC_FLUSH       sync each message to disk
  ternmq start --shards auto                      one broker per core
  ternmq namesrv                                  only a NameServer
  ternmq broker -c broker.conf -n 10.0.0.1:9876   only a broker
  ternmq broker -c broker.conf --print-config     print the resulting settings
  ternmq topic list                               topics of this machine
  ternmq -n 10.0.0.1:9876 group list              groups of another cluster
  ternmq doctor                                   find and explain problems

ternmq --help-all shows all settings of the servers.`

const HELP_ALL = '--help-all'

/** Formats a command for the help's command list. Omits `[options]`, because all commands have options. */
function subcommandTerm(command: Command): string {
  const words = command.registeredArguments.map((each) =>
    each.required ? `<${each.name()}>` : `[${each.name()}]`,
  )
  return [[command.name(), ...command.aliases()].join('|'), ...words].join(' ')
}

/** Formats one help entry. On a narrow terminal, the description is printed below a long flag. */
function formatItem(term: string, termWidth: number, text: string, helper: Help): string {
  const width = helper.helpWidth ?? 80
  if (text === '' || width - termWidth >= TEXT_WIDTH_MIN + 4)
    return Help.prototype.formatItem.call(helper, term, termWidth, text, helper)
  const lines = helper.boxWrap(text, width - 6).split('\n')
  return [`  ${term}`, ...lines.map((line) => `      ${line}`)].join('\n')
}
