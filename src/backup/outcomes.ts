import { countText, isoText, localText } from '../admin/output/rows.ts'
import type { Clock } from '../base/host.ts'
import { sizeText } from '../base/written/amounts.ts'
import type { BackupOutcome } from './backup-command.ts'
import type { BackupFolder } from './backup-folder.ts'
import type { CheckResult } from './check-backup.ts'
import type { BackupResult } from './make-backup.ts'
import { blobsIn, bytesIn, isTiered, type Manifest, messagesIn, piecesIn, segmentsIn } from './manifest.ts'
import type { RestoreOptions, RestoreResult } from './restore-backup.ts'

export function backupOutcome(clock: Clock, dir: string, result: BackupResult): BackupOutcome {
  const { copiedBytes, deleted, keptBytes, knownProblems, manifest, number, problems } = result
  const outside = manifest.settingFiles.map(({ path }) => path)
  const lines = [
    `Backup ${number} in ${dir} is complete: ${contentText(manifest)}.`,
    `Copied ${sizeText(copiedBytes)}, and kept ${sizeText(keptBytes)} that the folder had already.`,
    ...(outside.length > 0 ? [`It includes ${outside.join(', ')}.`] : []),
    ...(outside.length > 0 || manifest.leftOut ? [] : ['It includes no settings file: give that with -c.']),
    ...(manifest.leftOut?.length
      ? [`A bucket gets no secrets. Keep your own copies of ${manifest.leftOut.join(', ')}.`]
      : []),
    ...(isTiered(manifest)
      ? ['Older messages are only in the bucket of tiered storage, and expire there.']
      : []),
    ...(deleted.numbers.length > 0
      ? [`Deleted backup ${deleted.numbers.join(', ')}, which freed ${sizeText(deleted.bytes)}.`]
      : []),
  ]
  const record = {
    ...summaryOf(clock, number, manifest),
    ...{ copiedBytes, keptBytes, deletedBackups: deleted.numbers, deletedBytes: deleted.bytes },
  }
  return { lines, record, problems, knownProblems }
}

export async function listOutcome(clock: Clock, folder: BackupFolder): Promise<BackupOutcome> {
  const [lines, problems, backups]: [string[], string[], object[]] = [[], [], []]
  let newest: Manifest | undefined
  for (const number of folder.requireBackupNumbers()) {
    const manifest = await folder.manifestOf(number)
    if (!manifest) problems.push(`${folder.manifestPathOf(number)} is damaged`)
    else {
      lines.push(
        `${number}  ${localText(clock.localTime(manifest.beganMs))}  ${contentText(manifest)}${memberText(manifest)}`,
      )
      backups.push(summaryOf(clock, number, manifest))
      newest = manifest
    }
  }
  if (newest) {
    const { storePathCommitLog, storePathRootDir } = newest
    lines.push(
      `The store was in ${storePathRootDir}${storePathCommitLog && `, its log in ${storePathCommitLog}`}.`,
    )
  }
  return { lines, record: { backups }, problems, knownProblems: [] }
}

export function checkOutcome({ backups, checkedBytes, knownProblems, problems }: CheckResult): BackupOutcome {
  const numbersOf = (isIntact: boolean): number[] =>
    backups.filter((each) => each.isIntact === isIntact).map(({ number }) => number)
  const [intact, damaged] = [numbersOf(true), numbersOf(false)]
  const lines = [
    `Checked ${sizeText(checkedBytes)}. Intact backups: ${intact.join(', ') || 'none'}.`,
    ...(damaged.length > 0
      ? [
          `Damaged backups: ${damaged.join(', ')}. Move the damaged files out of the folder: the next backup copies again what the store still has.`,
        ]
      : []),
  ]
  return { lines, record: { checkedBytes, intact, damaged }, problems, knownProblems }
}

export function restoreOutcome(
  clock: Clock,
  { config }: RestoreOptions,
  result: RestoreResult,
): BackupOutcome {
  const { knownProblems, manifest, number, problems, records, settingFiles, warnings } = result
  const { storePathCommitLog, storePathRootDir } = config
  const time = localText(clock.localTime(manifest.beganMs))
  const lines = [
    `Restored backup ${number} of ${time} to ${storePathRootDir}: ${messagesText(records, manifest)}.`,
    ...settingFiles.map(({ path, was }) => `${was} is in ${path}. Copy it to its place, if it is not there.`),
    ...(manifest.storePathCommitLog !== '' && storePathCommitLog === ''
      ? [
          `The log was in ${manifest.storePathCommitLog}, and is in the store now: remove storePathCommitLog from the settings.`,
        ]
      : []),
    ...(manifest.leftOut?.length ? [`The backup does not have ${manifest.leftOut.join(', ')}.`] : []),
    ...startAdvice(
      manifest.stores.map((store) => ({ ...store, isRaftMember: store.raftTerm !== undefined })),
      config,
    ),
    ...(isTiered(manifest)
      ? [
          'This store needs tieredStoreUrl as before, and only reads that bucket. If the original is gone, run: ternmq tier take-over',
        ]
      : []),
    ...warnings,
  ]
  const record = {
    ...summaryOf(clock, number, manifest),
    messages: records,
    restoredFiles: settingFiles,
    warnings,
  }
  return { lines, record, problems, knownProblems }
}

interface RestoredStore {
  readonly dir: string
  readonly log?: { readonly fileBytes: number } | undefined
  readonly isRaftMember: boolean
}

export function startAdvice(stores: readonly RestoredStore[], config: RestoreOptions['config']): string[] {
  const setFileBytes = config.storeAt('').commitLogFileBytes
  const shards = new Set(stores.flatMap(({ dir }) => /^shard-\d+/.exec(dir)?.[0] ?? [])).size
  const hasGaps = stores.some(({ dir }) => Number(/^shard-(\d+)/.exec(dir)?.[1]) >= shards)
  // A broker at the top has got its shards from the catalogue, and starts them without an option.
  const wereAssigned = stores.some(({ dir, log }) => dir === '' && log)
  const hasReplicas = stores.some(({ dir }) => dir.includes('replica'))
  const fileBytes = stores.find(({ log }) => log?.fileBytes)?.log?.fileBytes ?? setFileBytes
  return [
    fileBytes === setFileBytes ? '' : `The broker needs mappedFileSizeCommitLog=${fileBytes}, as before.`,
    shards > 0 && !wereAssigned ? `Start with --shards ${hasGaps ? 'auto' : shards}.` : '',
    hasReplicas
      ? 'Start with --replicas as before. The first member has the messages, and the others copy them.'
      : '',
    !hasReplicas && stores.some(({ isRaftMember }) => isRaftMember)
      ? 'This store begins a new Raft group: start all other members with empty folders. If the old group still works, do not use this store: start the member with an empty folder. If only one member is left, its store is probably newer than this one: see ternmq broker recover.'
      : '',
  ].filter((line) => line !== '')
}

function summaryOf(clock: Clock, number: number, manifest: Manifest): object {
  const { beganMs, settingFiles, storePathCommitLog, storePathRootDir } = manifest
  return {
    ...{ number, began: isoText(clock.localTime(beganMs), beganMs), beganMs },
    ...{ messages: messagesIn(piecesIn(manifest)), bytes: bytesIn(blobsIn(manifest)) },
    ...{ storePathRootDir, storePathCommitLog, settingFiles: settingFiles.map(({ path }) => path) },
    leftOut: manifest.leftOut,
    segments: segmentsIn(manifest).length,
    stores: manifest.stores.flatMap(({ brokerName, dir, log, raftGroup, raftTerm }) =>
      log
        ? [{ dir, brokerName, logFrom: log.files[0]?.start ?? 0, logEnd: log.end, raftGroup, raftTerm }]
        : [],
    ),
  }
}

function contentText(manifest: Manifest): string {
  const names = manifest.stores.map(({ brokerName }) => brokerName).filter((name) => name !== '')
  const messages = messagesText(messagesIn(piecesIn(manifest)), manifest)
  return `${messages}${names.length > 0 ? ` of ${names.join(', ')}` : ''}, ${sizeText(bytesIn(blobsIn(manifest)))}`
}

function messagesText(logMessages: number, manifest: Manifest): string {
  const { length } = segmentsIn(manifest)
  return (
    countText(logMessages, 'message') + (length > 0 ? ` in the log and ${countText(length, 'segment')}` : '')
  )
}

/** Formats a backup's Raft group, term and log end, so that an operator can pick the newest member's backup. */
function memberText({ stores }: Manifest): string {
  const own = stores.find(({ dir }) => dir === '')
  if (own?.raftGroup === undefined) return ''
  return `, Raft group ${own.raftGroup}, term ${own.raftTerm}, log end ${own.log?.end ?? 0}`
}
