import { crc32 } from 'node:zlib'
import { StoreChangedError } from '../../backup/live-log.ts'
import type { LogMark } from '../../backup/manifest.ts'
import { MqError } from '../../base/errors.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TableSnapshotPosition } from '../../broker/tables/tier/tier-state.ts'
import type { Range } from '../../store/files/range-set.ts'
import type { Snapshot, SnapshotBase } from '../format/tier-manifest.ts'
import type { FileArchive } from './file-archive.ts'
import type { LogArchive } from './log-archive.ts'
import type { ObjectWriter } from './object-writer.ts'
import { OpenFiles } from './open-files.ts'
import type { FilePart } from './part-reader.ts'
import { queueStartsOf } from './queue-starts.ts'
import type { SegmentUploads } from './segment-uploads.ts'
import { type StandIns, savedStandInsOf } from './stand-ins.ts'

const COMMIT_MS_MAX = 5000
const TAIL_BYTES = 4096

interface SnapshotUploaderParts {
  readonly broker: Broker
  readonly writer: ObjectWriter
  readonly log: LogArchive
  readonly files: FileArchive
  readonly uploads: SegmentUploads
  readonly standIns: StandIns
}

/** A snapshot whose objects are in the bucket. */
export interface UploadedSnapshot {
  readonly snapshot: Snapshot
  readonly base: SnapshotBase
}

type Facts = Omit<SnapshotBase, 'copies'>

/** Takes and uploads snapshots of the store, each consistent as of one moment between two turns. */
export class SnapshotUploader {
  readonly #parts: SnapshotUploaderParts
  /** The last uploaded segment list of a snapshot (`SnapshotBase`), and the inputs from which it was built. */
  #lastBase:
    | (Pick<UploadedSnapshot, 'base'> & {
        readonly key: string
        readonly facts: Facts
        readonly logStart: number
      })
    | undefined
  /** The number of metadata table changes at the last snapshot. */
  #lastTableChangeCount: number | undefined

  constructor(parts: SnapshotUploaderParts) {
    this.#parts = parts
  }

  /**
   * Takes a snapshot, and uploads its objects.
   * @param publishedBase key of the newest manifest's `SnapshotBase`. No other base is sure to exist
   * @throws StoreChangedError; MqError busy; the disk's error
   */
  async take(publishedBase: string | undefined): Promise<UploadedSnapshot> {
    const { host, store } = this.#parts.broker
    if (this.#lastBase?.key !== publishedBase) this.#lastBase = undefined
    // Wait for the end of the turn, so that the journal has all table changes that preceded the written records.
    await new Promise<void>((resolve) => host.clock.endOfTurn(resolve))
    if (!store.isOpen) throw new MqError('shuttingDown', 'the store is closed')
    return OpenFiles.withOpenFiles(host.disk, (open) => this.#captureAndUpload(open))
  }

  async #captureAndUpload(open: OpenFiles): Promise<UploadedSnapshot> {
    const { broker, files, log: archive, standIns, uploads, writer } = this.#parts
    const { store } = broker
    const replaced = standIns.cut()
    const { minOffset: logStart, writtenEnd: end } = store.log
    const head = this.#snapshotHeader()
    const own = store.segments.all.filter(({ object }) => object === undefined)
    const tail = { from: Math.max(end - TAIL_BYTES, store.log.files.startOf(end - 1), logStart), end }
    const tailPart = tail.from < end ? archive.partOf(tail, open) : undefined
    const jobs = [
      archive.prepare(archive.planUploads(end), open),
      uploads.prepare(uploads.missing, open),
      files.prepare(open),
    ]
    // All state must be captured above this line: the store can change from the first await on.
    const facts = await this.#baseInputs()
    await this.#whenCommitted(end)
    for (const job of jobs) await job()
    const saved = [...replaced.values()].flat()
    const copies = Object.fromEntries([
      ...own.flatMap((segment) => {
        const copy = replaced.has(segment.name) ? undefined : uploads.copies.get(segment)
        return copy ? [[segment.name, copy]] : []
      }),
      ...saved.map(({ copy, entry }) => [entry.name, copy]),
    ])
    if (
      facts !== this.#lastBase?.facts ||
      JSON.stringify(copies) !== JSON.stringify(this.#lastBase.base.copies)
    ) {
      const segments = facts.segments && {
        ...facts.segments,
        segments: facts.segments.segments.flatMap(
          (each) => replaced.get(each.name)?.map(({ entry }) => entry) ?? each,
        ),
      }
      const base = { ...facts, segments, copies, standIns: savedStandInsOf(replaced) }
      this.#lastBase = { base, facts, logStart, key: await writer.writeDocumentWithSpare(base) }
    }
    const topics = new Set([...saved, ...archive.pieces].flatMap(({ withheld = [] }) => withheld))
    const withheld = topics.size > 0 ? [...topics].sort() : undefined
    const log = { ...head.log, pieces: archive.pieces, tail: tailPart && (await logMarkOf(tail, tailPart)) }
    return {
      snapshot: { ...head, log, withheld, files: files.files, base: this.#lastBase.key },
      base: this.#lastBase.base,
    }
  }

  /** Returns a version number for the metadata tables. It stays while they do, so an idle broker uploads nothing. */
  #numberTableState(): TableSnapshotPosition | undefined {
    const { tableCopies, tierState } = this.#parts.broker
    const { claim } = tierState
    if (claim?.cut && tableCopies.changeCount !== this.#lastTableChangeCount)
      tierState.set({ ...claim, cut: { ...claim.cut, count: claim.cut.count + 1 } })
    this.#lastTableChangeCount = tableCopies.changeCount
    return tierState.claim?.cut
  }

  #snapshotHeader(): Omit<Snapshot, 'base' | 'files'> {
    const { host, settings, store } = this.#parts.broker
    const { consumeQueueFileBytes, delayLevels, index, rootDir } = store.settings
    const { files, writtenEnd: end } = store.log
    return {
      atMs: host.clock.nowMs(),
      cut: this.#numberTableState(),
      rootDir,
      hidesHashes: true,
      isRaftMember: settings.isRaftMember ?? false,
      log: {
        end,
        fileBytes: files.fileBytes,
        files: files.starts
          .filter((start, at) => at === 0 || start < end)
          .map((start) => ({ start, modifiedMs: store.damage.appendedMs(start) })),
        shape: { consumeQueueFileBytes, delayLevels, index },
        pieces: [],
      },
    }
  }

  /** Returns the deleted topics, queue starts and segment list, reusing the last result if it is still valid. */
  async #baseInputs(): Promise<Facts> {
    const { broker } = this.#parts
    const { deletions, log, segments } = broker.store
    const [deletedTopics, { manifest }, { minOffset, writtenEnd }] = [[...deletions.all], segments, log]
    const last = this.#lastBase
    const isSame = last?.logStart === minOffset && last.facts.segments === manifest
    if (isSame && last.facts.deletedTopics.join() === deletedTopics.join()) return last.facts
    const queueStarts = await queueStartsOf(broker)
    // Give up if the log start passed the snapshot or a topic was deleted: only that can invalidate the queue starts.
    const known = new Map(deletedTopics)
    if (log.minOffset > writtenEnd || [...deletions.all].some(([topic, end]) => known.get(topic) !== end))
      throw new StoreChangedError('the queues have changed')
    return { deletedTopics, queueStarts, segments: manifest }
  }

  /** Waits until the log up to `end` is replicated and durable, so no failover or power loss can undo uploaded data. */
  async #whenCommitted(end: number): Promise<void> {
    const { host, store } = this.#parts.broker
    const isKept = (): boolean => Math.min(store.confirmedEnd, store.log.durableEnd) >= end
    if (store.isOpen && store.log.durableEnd < end) await store.log.datasync()
    await waitUntil(host.clock, () => isKept() || !store.isOpen, COMMIT_MS_MAX)
    if (!isKept() || !store.isOpen || (await store.copyRule?.whenCommitted?.()) === false)
      throw new MqError('busy', 'the group has not confirmed the newest messages')
  }
}

async function logMarkOf({ end, from }: Range, part: FilePart): Promise<LogMark> {
  const bytes = Buffer.alloc(part.bytes)
  await part.read(bytes, 0)
  return { from, end, crc: crc32(bytes) }
}
