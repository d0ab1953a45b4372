import { countText, isoText, localText, spanText } from '../../admin/output/rows.ts'
import type { BackupOutcome } from '../../backup/backup-command.ts'
import { startAdvice } from '../../backup/outcomes.ts'
import type { Clock } from '../../base/host.ts'
import { sizeText } from '../../base/written/amounts.ts'
import type { TierRestoreOptions, TierRestoreResult } from '../../tiering/tools/restore-tier.ts'
import type { TakenStore } from '../../tiering/tools/take-over.ts'
import type { TierVerifyResult } from '../../tiering/tools/verify.ts'

const DRY_RUN_TEXT = 'This was a dry run: nothing was changed.'

export function tierRestoreOutcome(
  clock: Clock,
  { config, isDryRun = false }: TierRestoreOptions,
  result: TierRestoreResult,
): BackupOutcome {
  const { problems, stores, warnings } = result
  const places = stores.map(({ dir, snapshot }) => ({ dir, ...snapshot }))
  const lines = [
    ...stores.flatMap(({ brokerName, bytes, dir, snapshot: { atMs, log, withheld } }) => [
      `${isDryRun ? 'Would restore' : 'Restored'} ${brokerName} to ${config.storeAt(dir).rootDir}: ${sizeText(bytes)}, up to log offset ${log.end}. Older messages stay in the bucket.`,
      `Missing: all that ${brokerName} accepted after its snapshot of ${timeText(clock, atMs)}.`,
      ...(withheld
        ? [
            `Also missing: the messages of these topics with remote.storage.enable=false, unless they were history in the bucket before, and their retries, dead letters and timers: ${withheld.join(', ')}. Consumers skip their offsets.`,
          ]
        : []),
    ]),
    ...(isDryRun
      ? [DRY_RUN_TEXT]
      : [
          'The old broker can no longer write to the bucket. Stop it if it still runs.',
          ...startAdvice(places, config),
        ]),
    ...warnings,
  ]
  const records = stores.map(({ snapshot: { atMs, log, withheld = [] }, ...store }) => ({
    ...store,
    logEnd: log.end,
    missingAfter: isoText(clock.localTime(atMs), atMs),
    missingAfterMs: atMs,
    missingTopics: withheld,
  }))
  return { lines, record: { dryRun: isDryRun, stores: records, warnings }, problems, knownProblems: [] }
}

export function takeOverOutcome(stores: readonly TakenStore[], isDryRun: boolean): BackupOutcome {
  const lines = [
    ...stores.flatMap(({ fault, losses, rootDir, url }) => [
      `${rootDir} ${isDryRun ? 'would own' : 'now owns'} ${url}.`,
      ...(fault === undefined ? [] : [`${fault}. The new manifest has the history that this store knows.`]),
      losses.length > 0 ? `That gives up: ${losses.join('; ')}.` : 'That gives up no message of the bucket.',
    ]),
    isDryRun
      ? DRY_RUN_TEXT
      : 'Start the broker. If its group has other machines, make it the master or leader once.',
  ]
  return { lines, record: { dryRun: isDryRun, stores }, problems: [], knownProblems: [] }
}

export function verifyOutcome(
  clock: Clock,
  brokers: readonly TierVerifyResult[],
  isFull: boolean,
): BackupOutcome {
  const lines = [
    ...brokers.flatMap(({ bytes, objects, problems, snapshotMs, unneededBytes, unneededObjects, url }) => [
      `${url}: ${problems.length > 0 ? countText(problems.length, 'problem') : 'no problems'} in ${countText(objects, 'object')}, ${sizeText(bytes)}.`,
      `  Snapshot: ${snapshotMs === undefined ? 'none, so this broker cannot be restored yet' : timeText(clock, snapshotMs)}.`,
      `  Not needed: ${countText(unneededObjects, 'object')}, ${sizeText(unneededBytes)}. The broker deletes such objects later.`,
    ]),
    ...(isFull ? [] : ['Checked sizes and directories. --full also reads all content.']),
  ]
  return {
    lines,
    record: { full: isFull, brokers },
    problems: brokers.flatMap(({ problems }) => problems),
    knownProblems: [],
  }
}

function timeText(clock: Clock, atMs: number): string {
  return `${localText(clock.localTime(atMs))}, ${spanText(Math.max(clock.nowMs() - atMs, 0))} ago`
}
