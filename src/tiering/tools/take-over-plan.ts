import { bytesIn } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { sizeText } from '../../base/written/amounts.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { segmentOf } from '../../store/segments/manifest.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import { ObjectFault, orFault, readDirectory } from '../format/manifest-log.ts'
import { VolumeMemberKeys } from '../format/member-keys.ts'
import { checkSegment } from '../format/segment-check.ts'
import type { HistoryEntry, LoadedManifest } from '../format/tier-manifest.ts'
import { historyUpTo } from '../history/unfold.ts'
import { archiveEndOf } from '../owner/verdict.ts'
import type { BrokerFolder } from './broker-folders.ts'
import { rangesOutside, rangeText } from './layout-faults.ts'
import type { StoppedStore } from './stopped-store.ts'
import { objectSizesIn } from './survey.ts'

/** A repair raises the manifest number by this much, to get past any lost manifest that replicas have seen. */
const MANIFEST_NUMBER_GAP = 1_000_000_000

export interface TakeOverPlan {
  /** The manifest and history that stay valid after the take-over. */
  readonly published: LoadedManifest
  /** The damage that makes the take-over replace the bucket's segment list with the store's; undefined if none. */
  readonly fault: string | undefined
  /** Descriptions of the data that the take-over would give up. */
  readonly losses: readonly string[]
  /** Segments that the bucket has lost, but whose files the store still has. */
  readonly local: readonly HistoryEntry[]
}

/** Plans how a stopped store takes over the bucket, and what that loses. @throws MqError refused; BucketError */
export async function planTakeOver(folder: BrokerFolder, store: StoppedStore): Promise<TakeOverPlan> {
  const { bucket, survey } = folder
  const { history, manifest, number } = survey
  const storeId = store.claim?.storeId
  if (storeId === undefined || (manifest && ![manifest.storeId, ...manifest.formerIds].includes(storeId)))
    throw new MqError(
      'refused',
      `${store.settings.rootDir} has never owned ${bucket.url}. Check tieredStoreUrl. To replace the broker of that bucket, run ternmq tier restore with an empty folder`,
    )
  const isBehind = number < Math.max(store.seenManifestNumber, 1)
  const fault =
    survey.fault ??
    (isBehind ? `${bucket.url} has no manifest${number > 0 ? ` after number ${number}` : ''}` : undefined)
  if (fault !== undefined || !manifest || !history)
    return { fault, ...(await planRepair(folder, store, storeId)) }
  const published = { manifest, history }
  const validEnd = store.validEndIn(published)
  // Check now that the kept history is readable, because the broker needs it later to claim the bucket.
  const kept = await orFault(historyUpTo(bucket, history, validEnd))
  if (kept instanceof ObjectFault)
    return { fault: kept.finding, ...(await planRepair(folder, store, storeId)) }
  const losses = [...lossesOf(published, validEnd), ...(await describeDroppedMessages(store, bucket, kept))]
  return { published, fault, losses, local: [] }
}

/** Describes the messages that a store would lose by switching to this list of bucket segments. */
async function describeDroppedMessages(
  store: StoppedStore,
  bucket: Bucket,
  history: readonly HistoryEntry[],
): Promise<string[]> {
  const own = store.runsOf(entriesNotIn(store.history, history))
  if (own.length === 0) return []
  const successors = await mapConcurrently(entriesNotIn(history, store.history), DOWNLOADS, async (entry) => {
    const read = await orFault(readDirectory(bucket, entry.object, entry))
    return read instanceof ObjectFault ? [] : segmentOf(entry, read.directory, () => false).named
  })
  const ranges = rangesOutside(own, successors.flat()).map(rangeText)
  if (ranges.length === 0) return []
  return [
    `messages of this store that have since expired, or were deleted or moved in the bucket (${firstFew(ranges).join(', ')})`,
  ]
}

function entriesNotIn(entries: readonly HistoryEntry[], others: readonly HistoryEntry[]): HistoryEntry[] {
  const idOf = ({ object, parts, whole }: HistoryEntry): string => JSON.stringify([object, whole, parts])
  const ids = new Set(others.map(idOf))
  return entries.filter((entry) => !ids.has(idOf(entry)))
}

function lossesOf(published: LoadedManifest, validEnd: number): string[] {
  const logBytes = archiveEndOf(published) - validEnd
  const historyEnd = highestLogEndOf(published.history)
  return [
    ...(logBytes > 0
      ? [`up to ${sizeText(logBytes)} of messages after log offset ${validEnd}, with their tables`]
      : []),
    ...(historyEnd > validEnd ? [`newer history, up to log offset ${historyEnd}`] : []),
  ]
}

/** Plans a new segment list for a damaged bucket: exactly those of the store's objects that are still intact. */
async function planRepair(
  { bucket, name, survey }: BrokerFolder,
  store: StoppedStore,
  storeId: string,
): Promise<Omit<TakeOverPlan, 'fault'>> {
  const sizes = await objectSizesIn(bucket)
  const last = survey.manifest
  const manifest = {
    ...{ brokerName: name, storeId, formerIds: [], epoch: 0, owner: '', ...last },
    number: Math.max(survey.number, store.seenManifestNumber) + MANIFEST_NUMBER_GAP,
    sortedEnd: store.remoteEnd,
    // Drop the snapshot: its objects may have been deleted, so the next owner must not build on it.
    snapshot: undefined,
  }
  const checked = await mapConcurrently(store.history, DOWNLOADS, async (entry) => ({
    entry,
    ...(await checkSegment({ bucket, listed: sizes, isFull: false }, entry.object, entry)),
  }))
  const history = checked.flatMap(({ entry, segment }) => (segment ? entry : []))
  const missing = checked.flatMap(({ entry, segment }) => (segment ? [] : entry))
  const lost = missing.filter((entry) => !store.hasFileOf(entry))
  const needed = await new VolumeMemberKeys(bucket).neededBy({ manifest, history })
  const unknown = [...sizes].flatMap(([key, bytes]) =>
    key.includes('-segment-') && !needed.has(key) ? { bytes } : [],
  )
  const losses = [
    ...(last
      ? lossesOf({ manifest: last, history: [] }, store.validEndIn({ manifest: last, history: [] }))
      : ['all else in this folder of the bucket, whose owner is unknown']),
    ...(unknown.length > 0
      ? [
          `objects that this store does not name, which can have newer history (${describeCountAndSize(unknown)})`,
        ]
      : []),
    ...(lost.length > 0
      ? [`history of this store that is missing in the bucket (${describeCountAndSize(lost)})`]
      : []),
  ]
  return {
    published: { manifest, history },
    losses,
    local: missing.filter((entry) => store.hasFileOf(entry)),
  }
}

function describeCountAndSize(segments: readonly { readonly bytes: number }[]): string {
  return `${segments.length} ${segments.length === 1 ? 'segment' : 'segments'}, ${sizeText(bytesIn(segments))}`
}
