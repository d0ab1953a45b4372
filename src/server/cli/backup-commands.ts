import { resolve } from 'node:path'
import { type Command, Option } from 'commander'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import type { BackupCommand } from '../../backup/backup-command.ts'
import { MqError } from '../../base/errors.ts'
import { withSlashes } from '../../base/host/real/slashes.ts'
import type { AmountBounds } from '../../base/written/amounts.ts'
import {
  addRestoreFlags,
  addStoreFlags,
  commandBaseOf,
  commandRunnerOf,
  exitCodesHelp,
  parseAmountFlag,
  type RestoreFlags,
  restoreChoicesOf,
} from './offline-commands.ts'

const DEFAULT_KEEP_COUNT = 7
const COUNT_RANGE: AmountBounds = { min: 1, max: 99_999_999 }

interface Flags extends RestoreFlags {
  readonly keep?: string
  readonly check?: boolean
  readonly list?: boolean
  readonly number?: string
}

/** Adds `ternmq backup` and `ternmq restore`. Their code is loaded when one runs. */
export function addBackupCommands(program: Command, environment: CliEnvironment): void {
  const add = (name: string, about: string): Command =>
    addStoreFlags(program.command(name).helpGroup('Backups:').description(about)).argument(
      '<folder>',
      'folder of the backups of this store, s3://bucket/prefix or file:///folder',
    )
  const run = commandRunnerOf(program, environment)
  add(
    'backup',
    'copy what is new in the store of this machine to a folder or bucket, also while the broker runs',
  )
    .option('--keep <n>', `number of backups that stay in the folder (default ${DEFAULT_KEEP_COUNT})`)
    .addOption(new Option('--check', 'only check all files of the backups').conflicts(['list', 'keep']))
    .addOption(new Option('--list', 'only list the backups').conflicts('keep'))
    .addHelpText(
      'after',
      exitCodesHelp(
        'failed, or --check found damage',
        'complete, but the store has damage or does not copy its group',
      ),
    )
    .action((dir: string, flags: Flags) => {
      const common = { ...parseBackupLocation(dir), ...commandBaseOf(flags) }
      if (flags.check || flags.list) return run({ ...common, kind: flags.check ? 'check' : 'list' }, flags)
      return run(
        {
          ...common,
          kind: 'backup',
          keep: parseAmountFlag('--keep', flags.keep, COUNT_RANGE) ?? DEFAULT_KEEP_COUNT,
        },
        flags,
      )
    })
  addRestoreFlags(add('restore', 'restore a backup into an empty store'))
    .option('--number <n>', 'number of the backup (default: the newest)')
    .addHelpText('after', exitCodesHelp('failed', 'complete, but without damaged parts of the backup'))
    .action((dir: string, flags: Flags) => {
      const number = parseAmountFlag('--number', flags.number, COUNT_RANGE)
      return run(
        {
          kind: 'restore',
          ...parseBackupLocation(dir),
          ...commandBaseOf(flags),
          ...restoreChoicesOf(flags),
          number,
        },
        flags,
      )
    })
}

/** Parses a backup location: a folder or a URL. The error does not quote a URL, which can contain a password. */
function parseBackupLocation(text: string): Pick<BackupCommand, 'isUrl' | 'place'> {
  if (/^(s3|file):\/\//i.test(text)) return { place: text, isUrl: true }
  if (text === '' || /^[a-z][a-z0-9+]+:\/\//i.test(text))
    throw new MqError(
      'invalidParameter',
      'backups must be in a folder of this machine, s3://bucket/prefix or file:///folder. The address of a server belongs in --tiered-store-endpoint',
    )
  return { place: withSlashes(resolve(text), process.platform), isUrl: false }
}
