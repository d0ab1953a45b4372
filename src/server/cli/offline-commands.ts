// Code that the commands `ternmq backup`, `ternmq restore` and `ternmq tier` share.
import type { Command } from 'commander'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import { ProgressBar } from '../../admin/cli/progress-bar.ts'
import { show, showError } from '../../admin/cli/screen.ts'
import type { CommandBase, OfflineCommand, RestoreChoices } from '../../backup/backup-command.ts'
import { MqError } from '../../base/errors.ts'
import { type AmountBounds, amountForm, amountOf } from '../../base/written/amounts.ts'
import { terminalText } from '../../base/written/terminal-text.ts'

const RATE_RANGE: AmountBounds = { min: 64 * 1024, max: 2 ** 40, unit: 'bytes' }

/** Exit code of a backup or restore that is complete, although something was damaged. */
const DAMAGE_EXIT_CODE = 3

const MIB = 1024 * 1024

/** The maximum number of problems that are printed as text. `--json` lists all. */
const PROBLEMS_MAX = 20

const SETTING_FLAGS = {
  storePathRootDir: ['<path>', 'folder of the store (default ./data)'],
  storePathCommitLog: ['<path>', 'folders of the log, if they are not in the store'],
  readOnlyCommitLogStorePaths: ['<path>', 'further folders of the log'],
  tieredStoreEndpoint: ['<url>', 'URL of the S3 server'],
  tieredStoreRegion: ['<name>', 'region of the bucket'],
  tieredStoreAddressing: ['<how>', 'auto, path or host'],
  tieredStoreEncryption: ['<kind>', 'server-side encryption of new objects'],
  tieredStoreKmsKeyId: ['<id>', 'key for the encryption aws:kms'],
  tieredStoreSingleWriter: ['<boolean>', 'accept a server that ignores conditional writes'],
} as const

interface StoreFlags {
  readonly configFile?: string
  readonly rate?: string
  readonly json?: boolean
}

export interface RestoreFlags extends StoreFlags {
  readonly acceptDamage?: boolean
  readonly withoutCatalogue?: boolean
  readonly passwordKey?: readonly string[]
  readonly withoutUsers?: boolean
}

export function addStoreFlags(command: Command): Command {
  command.option('-c, --config-file <path>', 'settings file of the broker')
  for (const [name, [value, about]] of Object.entries(SETTING_FLAGS))
    command.option(`--${name.replace(/[A-Z]/g, '-$&').toLowerCase()} ${value}`, about)
  return command
    .option('--rate <size>', 'bytes to read per second, such as 50MiB (default: no limit)')
    .option('--json', 'print the result as JSON')
}

export function addRestoreFlags(command: Command): Command {
  return command
    .option('--accept-damage', 'restore all that is intact, if files or objects are damaged or missing')
    .option(
      '--without-catalogue',
      'for a copy that works apart from its cluster, with the same topics and users',
    )
    .option(
      '--password-key <path>',
      'your copy of auth/secret.key, which no bucket has. Can be repeated',
      collectRepeatedFlag,
    )
    .option('--without-users', 'leave out the users and their permissions if their key is lost')
}

export function collectRepeatedFlag(value: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, value]
}

export function exitCodesHelp(failed: string, damaged?: string): string {
  return `\nSettings also come from the environment, as for the broker (TERNMQ_STORE_PATH_ROOT_DIR).\nExit codes: 0 done; 1 ${failed}; 2 wrong command line${damaged ? `; ${DAMAGE_EXIT_CODE} ${damaged}` : ''}.`
}

export function commandBaseOf(given: StoreFlags): CommandBase {
  const settings = Object.entries(given).filter(
    ([name]) => name in SETTING_FLAGS || name === 'tieredStoreUrl',
  )
  return {
    configFile: given.configFile,
    flags: Object.fromEntries(settings),
    bytesPerSecond: parseAmountFlag('--rate', given.rate, RATE_RANGE),
  }
}

export function restoreChoicesOf(flags: RestoreFlags): RestoreChoices {
  return {
    acceptsDamage: flags.acceptDamage === true,
    leavesCatalogue: flags.withoutCatalogue === true,
    passwordKeys: flags.passwordKey ?? [],
    leavesUsers: flags.withoutUsers === true,
  }
}

export function commandRunnerOf(
  program: Command,
  environment: CliEnvironment,
): (command: OfflineCommand, flags: StoreFlags) => Promise<void> {
  return (command, { json }) =>
    runCommand(environment, command, json === true || program.opts().json === true)
}

/**
 * Parses a flag's number or size, and checks its bounds.
 * @throws MqError invalidParameter
 */
export function parseAmountFlag(
  flag: string,
  text: string | undefined,
  bounds: AmountBounds,
): number | undefined {
  const value = text === undefined ? undefined : amountOf(text, bounds)
  if (text === undefined || value !== undefined) return value
  throw new MqError('invalidParameter', `${flag} must be ${amountForm(text, bounds)}, got "${text}"`)
}

async function runCommand(
  environment: CliEnvironment,
  command: OfflineCommand,
  isJson: boolean,
): Promise<void> {
  const { runBackupCommand } = await import('./backup-code.ts')
  const bar = new ProgressBar(environment)
  const onProgress = (doneBytes: number, totalBytes: number, about: string): void =>
    bar.show(Math.ceil(doneBytes / MIB), Math.ceil(totalBytes / MIB), `MiB: ${about}`)
  const notify = (line: string): void => {
    bar.clear()
    showError(environment, `ternmq: ${terminalText(line)}\n`)
  }
  const terminal = { signal: environment.signal, onProgress, notify }
  const outcome = await runBackupCommand(command, terminal).finally(() => bar.clear())
  const { knownProblems, lines, problems, record } = outcome
  const shown = isJson ? [JSON.stringify({ ...record, problems, knownProblems })] : lines.map(terminalText)
  show(environment, shown.map((line) => `${line}\n`).join(''))
  const all = [...problems, ...knownProblems.map((problem) => `as reported before, ${problem}`)]
  const more = all.length > PROBLEMS_MAX ? [`${all.length - PROBLEMS_MAX} more; --json lists all`] : []
  for (const line of [...all.slice(0, PROBLEMS_MAX), ...more]) notify(line)
  const isDone = ['backup', 'restore', 'replace'].includes(command.kind)
  if (problems.length > 0) process.exitCode = isDone ? DAMAGE_EXIT_CODE : 1
}
