import type { BackupOutcome, TierCommand } from '../../backup/backup-command.ts'
import type { Job } from '../../backup/job.ts'
import type { OpenBucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { OpenFolder } from '../../tiering/tools/broker-folders.ts'
import { describeFromStores } from '../../tiering/tools/local-directories.ts'
import { restoreFromTier } from '../../tiering/tools/restore-tier.ts'
import { takeOver } from '../../tiering/tools/take-over.ts'
import { verifyTier } from '../../tiering/tools/verify.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { bucketSettingsOf } from '../config/tier-settings.ts'
import { refuseStoreChangeAsRoot, withOwnerAdvice } from './backup-owners.ts'
import { backupSettingsOf } from './backup-settings.ts'
import { takeOverOutcome, tierRestoreOutcome, verifyOutcome } from './tier-outcomes.ts'

export interface ToolParts {
  readonly host: Host
  readonly job: Job
  /** Opens a bucket. All opened buckets are closed after the command. */
  readonly openBucket: OpenBucket
  readonly notify: (text: string) => void
}

/**
 * Runs `ternmq tier restore`, `take-over` or `verify`.
 * @throws MqError; the disk's error
 */
export async function runTierCommand(
  parts: ToolParts,
  { sources, values }: LiveConfig,
  command: TierCommand,
): Promise<BackupOutcome> {
  const { host, job, notify, openBucket } = parts
  if (values.tieredStoreUrl === '')
    throw new MqError(
      'invalidParameter',
      'tieredStoreUrl is not set: give the settings of the broker with -c, or --tiered-store-url',
    )
  const open: OpenFolder = (folder) => openBucket(bucketSettingsOf(values), folder)
  const config = backupSettingsOf(host, values)
  const common = { open, config, isSingleWriter: values.tieredStoreSingleWriter }
  if (command.kind === 'take-over') {
    refuseStoreChangeAsRoot(config.storePathRootDir)
    return takeOverOutcome(await takeOver(host, { ...command, ...common }), command.isDryRun)
  }
  const brokerNames =
    command.brokerNames ?? (sources.get('brokerName') === 'default' ? [] : [values.brokerName])
  if (command.kind === 'verify') {
    const describe = describeFromStores(host.disk, config)
    return verifyOutcome(
      host.clock,
      await verifyTier(job, { ...command, open, brokerNames, describe }),
      command.isFull,
    )
  }
  const onFenced = (name: string): void =>
    notify(`the old ${name} can no longer write to the bucket. If this restore stops, run it again`)
  const order = { ...command, ...common, brokerNames, onFenced }
  const outcome = tierRestoreOutcome(host.clock, order, await restoreFromTier(host, job, order))
  return command.isDryRun ? outcome : withOwnerAdvice(outcome, config)
}
