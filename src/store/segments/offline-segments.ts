import { MqError } from '../../base/errors.ts'
import { LossTolerantDisk } from '../../base/host/worn/loss-tolerant-disk.ts'
import type { Disk } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { HandlePool } from '../files/handle-pool.ts'
import type { StoreDirs } from '../store-settings.ts'
import { type Manifest, type ManifestEntry, segmentOf } from './manifest.ts'
import { ManifestFile } from './manifest-file.ts'
import { type Run, type Segment, TRACE_TOPIC } from './run.ts'
import { RunTable } from './run-table.ts'
import { SegmentDamage } from './segment-damage.ts'
import { segmentNamesIn } from './segment-files.ts'
import { SegmentFolder } from './segment-folder.ts'
import { type PieceSearch, SegmentPieces } from './segment-pieces.ts'
import { indexPieces } from './segment-reads.ts'
import { type SegmentBlock, SegmentSearch } from './segment-search.ts'

const HANDLES_MAX = 64

interface Options {
  /** The segments to read. Default: all that the store's manifest lists. */
  readonly entries?: readonly ManifestEntry[]
  /** Deleted topics, with the log end at their deletion. Their older runs are hidden. */
  readonly deletedTopics?: ReadonlyMap<string, number>
  /** Returns the path of a segment file, for segments outside the store's folders. */
  readonly pathOf?: (name: string) => string
}

/** Reads segments for a tool that does not open their store. Writes nothing, and skips what is damaged. */
export class OfflineSegments {
  /** The segments whose table of contents is damaged, each with the error that a broker start would report. */
  readonly unreadable = new Map<string, string>()
  /** The segments that only the bucket has. They are not in `all`. */
  readonly remote: Segment[] = []
  readonly #damage = new SegmentDamage(SILENT_LOG, () => false)
  readonly #handles: HandlePool
  readonly #table: RunTable
  readonly #pieces: SegmentPieces
  readonly #search: SegmentSearch

  /** Loads the directories of the segments. @throws MqError storeUnreadable if the manifest is lost */
  constructor(disk: Disk, place: StoreDirs, options: Options = {}) {
    const { deletedTopics, entries = manifestIn(disk, place)?.segments ?? [], pathOf } = options
    this.#handles = new HandlePool(new LossTolerantDisk(disk, SILENT_LOG), HANDLES_MAX)
    const folder = new SegmentFolder({ disk, log: SILENT_LOG }, place, this.#handles, pathOf)
    this.#table = new RunTable(({ lastPosition, topic }) => lastPosition < (deletedTopics?.get(topic) ?? -1))
    this.#pieces = new SegmentPieces(folder)
    this.#search = new SegmentSearch(this.#table, this.#damage)
    const segments = entries.flatMap((entry) => this.#segmentOf(folder, entry))
    this.#table.fill(segments, [])
  }

  get all(): readonly Segment[] {
    return this.#table.segments
  }

  /** Yields the segments' messages between two log offsets, in log order. Each is valid until the next one. */
  messages(from = 0, end = Number.POSITIVE_INFINITY): Generator<RecordScan> {
    return byPosition(this.messagesByQueue(from, end))
  }

  /** Returns one iterator per queue over its messages between two log offsets. */
  messagesByQueue(from: number, end: number): Generator<RecordScan>[] {
    const queues = [...this.#table.queues()].filter(({ topic }) => topic !== TRACE_TOPIC)
    return queues.map((queue) => this.#messagesIn(this.#table.runsOf(queue), from, end))
  }

  /** Whether a message is from a run with unresolved transactions, and so may be aborted, uncommitted or a marker. */
  isUndecided(message: RecordScan): boolean {
    return message.queueOffset >= (this.#table.undecidedOf(message)[0]?.from ?? Number.POSITIVE_INFINITY)
  }

  /** Reads a whole segment, and says what is wrong with it. */
  faultOf(segment: Segment): string | undefined {
    for (const run of segment.runs) for (const _block of this.#blocksOf(run));
    const lost = this.#damage.lost.map(
      ({ end, from, queueId, topic }) => `${topic}/${queueId} from offset ${from} to ${end - 1}`,
    )
    this.#damage.forget(segment)
    if (lost.length > 0) return `it has lost the messages of ${firstFew(lost).join(', ')}`
    return this.#pieces.runSync(() => isIndexIntact(segment))
      ? undefined
      : 'an index does not match its checksum, but no message is lost'
  }

  close(): void {
    this.#handles.closeAll()
  }

  #segmentOf(folder: SegmentFolder, entry: ManifestEntry): Segment[] {
    try {
      const segment = segmentOf(entry, folder.directoryOf(entry).directory, this.#table.isDeleted)
      // Offline tools read only local segments, so list the remote ones separately.
      if (!folder.isRemote(entry)) return [segment]
      this.remote.push(segment)
      return []
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.unreadable.set(entry.name, error.message)
      return []
    }
  }

  *#messagesIn(runs: readonly Run[], from: number, end: number): Generator<RecordScan> {
    for (const run of runs.filter((each) => each.lastPosition >= from && each.firstPosition < end))
      for (const block of this.#blocksOf(run)) yield* messagesOfBlock(block, from, end)
  }

  *#blocksOf(run: Run): Generator<SegmentBlock> {
    for (let { from } = run; from < run.end; ) {
      const block = this.#pieces.runSync(() => this.#search.block(run, from, run.end))
      yield block
      from = block.next
    }
  }
}

/**
 * Reads a store's segment manifest. @returns undefined if the store has never written segments
 * @throws MqError storeUnreadable if the manifest is lost
 */
export function manifestIn(disk: Disk, place: StoreDirs): Manifest | undefined {
  const file = new ManifestFile(disk, place.rootDir)
  const manifest = file.read()
  if (!manifest && segmentNamesIn(disk, place).size > 0) throw file.lostError()
  return manifest
}

function* isIndexIntact(segment: Segment): PieceSearch<boolean> {
  for (const piece of indexPieces(segment)) if (!(yield piece)) return false
  return true
}

function* messagesOfBlock(block: SegmentBlock, from: number, end: number): Generator<RecordScan> {
  const message = new RecordScan()
  for (const record of recordsIn(block.records))
    for (const bytes of messagesOf(record)) {
      message.readChecked(bytes, 0)
      const { physicalOffset, queueOffset } = message
      const isValid = queueOffset >= block.from && queueOffset < block.next
      if (isValid && physicalOffset >= from && physicalOffset < end) yield message
    }
}

function* byPosition(sources: readonly Generator<RecordScan>[]): Generator<RecordScan> {
  if (sources.length < 2) return yield* sources[0] ?? []
  const half = sources.length >> 1
  const others = byPosition(sources.slice(half))
  let other = others.next()
  for (const message of byPosition(sources.slice(0, half))) {
    for (; !other.done && other.value.physicalOffset < message.physicalOffset; other = others.next())
      yield other.value
    yield message
  }
  for (; !other.done; other = others.next()) yield other.value
}
