import { resolve } from 'node:path'
import { type Command, Option } from 'commander'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import { ProgressBar } from '../../admin/cli/progress-bar.ts'
import { show, showError } from '../../admin/cli/screen.ts'
import type { BackupCommand } from '../../backup/backup-command.ts'
import { MqError } from '../../base/errors.ts'
import { withSlashes } from '../../base/host/real/slashes.ts'
import { type AmountBounds, amountForm, amountOf } from '../../base/written/amounts.ts'
import { terminalText } from '../../base/written/terminal-text.ts'

const KEEP = 7
const COUNT: AmountBounds = { min: 1, max: 99_999_999 }
const RATE: AmountBounds = { min: 64 * 1024, max: 2 ** 40, unit: 'bytes' }

/** Exit code of a backup or restore that is complete, although something was damaged. */
const DAMAGE_FOUND = 3

const MIB = 1024 * 1024

/** Maximum number of problems that people see. `--json` has all. */
const PROBLEMS_MAX = 20

const STORE_SETTINGS = ['storePathRootDir', 'storePathCommitLog', 'readOnlyCommitLogStorePaths'] as const

interface Flags extends Partial<Readonly<Record<(typeof STORE_SETTINGS)[number], string>>> {
  readonly configFile?: string
  readonly rate?: string
  readonly json?: boolean
  readonly keep?: string
  readonly check?: boolean
  readonly list?: boolean
  readonly number?: string
  readonly acceptDamage?: boolean
  readonly withoutCatalogue?: boolean
}

/** Adds `ternmq backup` and `ternmq restore`. Their code is loaded when one runs. */
export function addBackupCommands(program: Command, environment: CliEnvironment): void {
  const add = (name: string, about: string): Command =>
    program
      .command(name)
      .helpGroup('Backups:')
      .description(about)
      .argument('<folder>', 'folder of the backups of this store')
      .option('-c, --config-file <path>', 'settings file of the broker')
      .option('--store-path-root-dir <path>', 'folder of the store (default ./data)')
      .option('--store-path-commit-log <path>', 'folders of the log, if they are not in the store')
      .option('--read-only-commit-log-store-paths <path>', 'further folders of the log')
      .option('--rate <size>', 'bytes to read per second, such as 50MiB (default: no limit)')
      .option('--json', 'print the result as JSON')
  const run = (command: BackupCommand, { json }: Flags): Promise<void> =>
    runCommand(environment, command, json === true || program.opts().json === true)
  add('backup', 'copy what is new in the store of this machine to a folder, also while the broker runs')
    .option('--keep <n>', `number of backups that stay in the folder (default ${KEEP})`)
    .addOption(new Option('--check', 'only check all files of the backups').conflicts(['list', 'keep']))
    .addOption(new Option('--list', 'only list the backups').conflicts('keep'))
    .addHelpText(
      'after',
      exitCodes(
        'failed, or --check found damage',
        'complete, but the store has damage or does not copy its group',
      ),
    )
    .action((dir: string, flags: Flags) => {
      const common = commonOf(dir, flags)
      if (flags.check || flags.list) return run({ ...common, kind: flags.check ? 'check' : 'list' }, flags)
      return run({ ...common, kind: 'backup', keep: amount('--keep', flags.keep, COUNT) ?? KEEP }, flags)
    })
  add('restore', 'restore a backup into an empty store')
    .option('--number <n>', 'number of the backup (default: the newest)')
    .option('--accept-damage', 'restore all that is intact, if files of the backup are damaged or missing')
    .option(
      '--without-catalogue',
      'for a copy that works apart from its cluster, with the same topics and users',
    )
    .addHelpText('after', exitCodes('failed', 'complete, but without damaged parts of the backup'))
    .action((dir: string, flags: Flags) => {
      const number = amount('--number', flags.number, COUNT)
      const acceptsDamage = flags.acceptDamage === true
      const leavesCatalogue = flags.withoutCatalogue === true
      return run({ ...commonOf(dir, flags), kind: 'restore', number, acceptsDamage, leavesCatalogue }, flags)
    })
}

function exitCodes(failed: string, damaged: string): string {
  return `\nSettings also come from the environment, as for the broker (TERNMQ_STORE_PATH_ROOT_DIR).\nExit codes: 0 done; 1 ${failed}; 2 wrong command line; ${DAMAGE_FOUND} ${damaged}.`
}

function commonOf(
  dir: string,
  given: Flags,
): Pick<BackupCommand, 'dir' | 'configFile' | 'flags' | 'bytesPerSecond'> {
  if (dir === '' || /^[a-z][a-z0-9+]+:\/\//i.test(dir))
    throw new MqError(
      'invalidParameter',
      `"${dir}" is not a folder of this machine. For an object store, copy the folder of the backups with its tool`,
    )
  const flags: Record<string, string> = {}
  for (const name of STORE_SETTINGS) if (given[name] !== undefined) flags[name] = given[name]
  const bytesPerSecond = amount('--rate', given.rate, RATE)
  return {
    dir: withSlashes(resolve(dir), process.platform),
    configFile: given.configFile,
    flags,
    bytesPerSecond,
  }
}

/** @throws MqError invalidParameter */
function amount(flag: string, text: string | undefined, bounds: AmountBounds): number | undefined {
  const value = text === undefined ? undefined : amountOf(text, bounds)
  if (text === undefined || value !== undefined) return value
  throw new MqError('invalidParameter', `${flag} must be ${amountForm(text, bounds)}, got "${text}"`)
}

async function runCommand(
  environment: CliEnvironment,
  command: BackupCommand,
  isJson: boolean,
): Promise<void> {
  const { runBackupCommand } = await import('./backup-code.ts')
  const bar = new ProgressBar(environment)
  const onProgress = (doneBytes: number, totalBytes: number, about: string): void =>
    bar.show(Math.ceil(doneBytes / MIB), Math.ceil(totalBytes / MIB), `MiB: ${about}`)
  const terminal = { signal: environment.signal, onProgress }
  const outcome = await runBackupCommand(command, terminal).finally(() => bar.clear())
  const { knownProblems, lines, problems, record } = outcome
  const shown = isJson ? [JSON.stringify({ ...record, problems, knownProblems })] : lines.map(terminalText)
  show(environment, shown.map((line) => `${line}\n`).join(''))
  const all = [...problems, ...knownProblems.map((problem) => `as reported before, ${problem}`)]
  const more = all.length > PROBLEMS_MAX ? [`${all.length - PROBLEMS_MAX} more; --json lists all`] : []
  for (const line of [...all.slice(0, PROBLEMS_MAX), ...more])
    showError(environment, `ternmq: ${terminalText(line)}\n`)
  const isDone = command.kind === 'backup' || command.kind === 'restore'
  if (problems.length > 0) process.exitCode = isDone ? DAMAGE_FOUND : 1
}
