import type { Command } from 'commander'
import type { CliEnvironment } from '../../admin/cli/environment.ts'
import {
  addRestoreFlags,
  addStoreFlags,
  collectRepeatedFlag,
  commandBaseOf,
  commandRunnerOf,
  exitCodesHelp,
  type RestoreFlags,
  restoreChoicesOf,
} from './offline-commands.ts'

interface Flags extends RestoreFlags {
  readonly brokerName?: readonly string[]
  readonly dryRun?: boolean
  readonly acceptLoss?: boolean
  readonly full?: boolean
}

const NAME_FLAG = '--broker-name <name>'
const NAME_HELP =
  'a broker, or all shards of that name. Can be repeated (default: the setting brokerName, or else'

/** Adds `ternmq tier`. The code of its commands is loaded when one runs. */
export function addTierCommands(program: Command, environment: CliEnvironment): void {
  const run = commandRunnerOf(program, environment)
  const tier = program
    .command('tier')
    .helpGroup('Backups:')
    .description('verify the bucket of tiered storage, or replace a broker from it')
  const add = (name: string, about: string): Command =>
    addStoreFlags(
      tier
        .command(name)
        .description(about)
        .option('--tiered-store-url <url>', 's3://bucket/prefix or file:///folder'),
    )
  addRestoreFlags(
    add('restore', 'replace a broker from the bucket, in an empty store. The old broker then refuses sends'),
  )
    .option(NAME_FLAG, `${NAME_HELP} the only one)`, collectRepeatedFlag)
    .option('--dry-run', 'only check, and show what would be missing')
    .addHelpText('after', exitCodesHelp('failed', 'complete, but without damaged objects'))
    .action((flags: Flags) =>
      run(
        {
          kind: 'replace',
          ...commandBaseOf(flags),
          ...restoreChoicesOf(flags),
          brokerNames: flags.brokerName,
          isDryRun: flags.dryRun === true,
        },
        flags,
      ),
    )
  add(
    'take-over',
    'give the bucket to a stopped store that was moved or restored, or replace a lost manifest',
  )
    .option('--accept-loss', 'give up what only the bucket has')
    .option('--dry-run', 'only show what would be given up')
    .addHelpText('after', exitCodesHelp('failed or refused'))
    .action((flags: Flags) =>
      run(
        {
          kind: 'take-over',
          ...commandBaseOf(flags),
          acceptsLoss: flags.acceptLoss === true,
          isDryRun: flags.dryRun === true,
        },
        flags,
      ),
    )
  add('verify', 'check the objects in the bucket, also while the broker runs')
    .option(NAME_FLAG, `${NAME_HELP} all)`, collectRepeatedFlag)
    .option('--full', 'read all objects, and compare their checksums')
    .addHelpText('after', exitCodesHelp('failed, or found damage'))
    .action((flags: Flags) =>
      run(
        {
          kind: 'verify',
          ...commandBaseOf(flags),
          brokerNames: flags.brokerName,
          isFull: flags.full === true,
        },
        flags,
      ),
    )
}
