// Start-up with --accept-hole, for a broker without replicas that has lost segments or their manifest.
import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { lowestOf } from '../../base/lists.ts'
import type { Steps } from '../../base/steps.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { TopicDeletions } from '../consume-queue/topic-deletions.ts'
import { orIfUnreadable } from '../consume-queue/unreadable-queues.ts'
import { HandlePool } from '../files/handle-pool.ts'
import type { Manifest } from '../segments/manifest.ts'
import { ManifestFile } from '../segments/manifest-file.ts'
import { partOf, type Run, type Segment } from '../segments/run.ts'
import { RunChange } from '../segments/run-change.ts'
import { RunTable } from '../segments/run-table.ts'
import { type IsDeleted, SegmentFromDirectory } from '../segments/segment-directory.ts'
import { SegmentFolder } from '../segments/segment-folder.ts'
import type { Segments } from '../segments/segments.ts'
import type { StoreSettings } from '../store-settings.ts'
import { restoreSealedEnds } from './sealed-ends.ts'

interface Store {
  readonly settings: StoreSettings
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly queues: ConsumeQueueTable
  readonly deletions: TopicDeletions
  readonly segments: Segments
}

/** Rebuilds the manifest from the segment files that are left, and opens them. Call it after queue recovery. */
export function* salvagingSegments(host: Host, store: Store): Steps {
  const handles = new HandlePool(host.disk)
  try {
    yield* replacingManifest(host, store, new SegmentFolder(host, store.settings, handles))
  } finally {
    handles.closeAll()
  }
  yield* store.segments.opening()
  yield* restoreSealedEnds(store)
}

function* replacingManifest({ disk, log }: Host, store: Store, folder: SegmentFolder): Steps {
  const isDeleted: IsDeleted = ({ lastPosition, topic }) =>
    lastPosition < (store.deletions.all.get(topic) ?? -1)
  const copies = new ManifestFile(disk, store.settings.rootDir)
  const manifest = unlessUnreadable(() => copies.read())
  const entries = manifest?.segments ?? [...folder.list()].sort().map((name) => folder.guessEntry(name))
  const found = new Map<string, Segment>()
  for (const entry of entries) {
    const { directoryBytes, name } = entry
    const read =
      (folder.isRemote(entry) || folder.sizeOf(name) > 0) && unlessUnreadable(() => folder.directoryOf(entry))
    if (read) found.set(name, new SegmentFromDirectory(read.directory, directoryBytes, isDeleted))
    else log.error({ path: folder.pathOf(name) }, 'starting without a segment; its messages are lost')
    yield
  }
  folder.makeDirs()
  if (manifest)
    copies.writeSync({ ...manifest, segments: manifest.segments.filter(({ name }) => found.has(name)) })
  else {
    copies.writeSync(yield* manifestOf([...found.values()], store))
    log.error({}, 'rebuilt the manifest of the segments; deleted messages may have returned')
  }
}

/** Builds a manifest from the segments in `add`, which ascend by `logEnd`, so that newer runs replace older ones. */
function* manifestOf(add: readonly Segment[], { log, queues }: Store): Steps<Manifest> {
  // Cut each run where its queue's records in the log begin, because the run may be of an older, deleted topic.
  const beforeLog = (run: Run): Run[] =>
    orIfUnreadable([run], () => {
      const queue = queues.existing(run.topic, run.queueId)
      return queue && queue.maxOffset > 0 ? partOf(run, 0, queue.logStart) : [run]
    })
  for (const segment of add) {
    segment.named = segment.runs.flatMap(beforeLog)
    yield
  }
  const change = new RunChange(new RunTable(() => false))
  yield* change.stage({ add }, [])
  const expiredEnd = lowestOf([log.minOffset, ...add.map(({ layout }) => layout.firstPosition)])
  return { ...(yield* change.result()), expiredEnd, notes: {} }
}

function unlessUnreadable<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof MqError && error.kind === 'storeUnreadable') return undefined
    throw error
  }
}
