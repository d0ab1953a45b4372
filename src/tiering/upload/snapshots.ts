import { crc32 } from 'node:zlib'
import { StoreMoved } from '../../backup/live-log.ts'
import type { LogMark } from '../../backup/manifest.ts'
import { MqError } from '../../base/errors.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TableCut } from '../../broker/tables/tier/tier-state.ts'
import type { Range } from '../../store/files/range-set.ts'
import type { Snapshot, SnapshotBase } from '../format/tier-manifest.ts'
import type { FileArchive } from './file-archive.ts'
import type { LogArchive } from './log-archive.ts'
import type { FilePart, ObjectWriter } from './object-writer.ts'
import { OpenFiles } from './open-files.ts'
import { queueStartsOf } from './queue-starts.ts'
import type { SegmentUploads } from './segment-uploads.ts'
import { type StandIns, savedOf } from './stand-ins.ts'

const COMMIT_MS_MAX = 5000
const TAIL_BYTES = 4096

interface Parts {
  readonly broker: Broker
  readonly writer: ObjectWriter
  readonly log: LogArchive
  readonly files: FileArchive
  readonly uploads: SegmentUploads
  readonly standIns: StandIns
}

/** A snapshot whose objects are in the bucket. */
export interface Taken {
  readonly snapshot: Snapshot
  readonly base: SnapshotBase
}

type Facts = Omit<SnapshotBase, 'copies'>

/** Uploads the store as it is between two turns. */
export class Snapshots {
  readonly #parts: Parts
  /** The last base, and what it follows from. */
  #last:
    | (Pick<Taken, 'base'> & { readonly key: string; readonly facts: Facts; readonly logStart: number })
    | undefined
  /** `changeCount` of the tables after the last cut. */
  #cutChanges: number | undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * @param publishedBase key of the base of the last manifest. No other one is sure to exist
   * @throws StoreMoved; MqError busy; the disk's error
   */
  async take(publishedBase: string | undefined): Promise<Taken> {
    const { host, store } = this.#parts.broker
    if (this.#last?.key !== publishedBase) this.#last = undefined
    // the journal then has the changes that have preceded the written records
    await new Promise<void>((resolve) => host.clock.endOfTurn(resolve))
    if (!store.isOpen) throw new MqError('shuttingDown', 'the store is closed')
    return OpenFiles.during(host.disk, (open) => this.#take(open))
  }

  async #take(open: OpenFiles): Promise<Taken> {
    const { broker, files, log: archive, standIns, uploads, writer } = this.#parts
    const { store } = broker
    const replaced = standIns.cut()
    const { minOffset: logStart, writtenEnd: end } = store.log
    const head = this.#head()
    const own = store.segments.all.filter(({ object }) => object === undefined)
    const tail = { from: Math.max(end - TAIL_BYTES, store.log.files.startOf(end - 1), logStart), end }
    const tailPart = tail.from < end ? archive.partOf(tail, open) : undefined
    const jobs = [
      archive.prepare(archive.plan(end), open),
      uploads.prepare(uploads.missing, open),
      files.prepare(open),
    ]
    // the cut ends with the first wait
    const facts = await this.#facts()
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
    if (facts !== this.#last?.facts || JSON.stringify(copies) !== JSON.stringify(this.#last.base.copies)) {
      const segments = facts.segments && {
        ...facts.segments,
        segments: facts.segments.segments.flatMap(
          (each) => replaced.get(each.name)?.map(({ entry }) => entry) ?? each,
        ),
      }
      const base = { ...facts, segments, copies, standIns: savedOf(replaced) }
      this.#last = { base, facts, logStart, key: await writer.sparedDocument(base) }
    }
    const topics = new Set([...saved, ...archive.pieces].flatMap(({ withheld = [] }) => withheld))
    const withheld = topics.size > 0 ? [...topics].sort() : undefined
    const log = { ...head.log, pieces: archive.pieces, tail: tailPart && (await markOf(tail, tailPart)) }
    return {
      snapshot: { ...head, log, withheld, files: files.files, base: this.#last.key },
      base: this.#last.base,
    }
  }

  /** Unchanged tables keep their cut, so that an idle broker uploads nothing. */
  #markCut(): TableCut | undefined {
    const { tableCopies, tierState } = this.#parts.broker
    const { claim } = tierState
    if (claim?.cut && tableCopies.changeCount !== this.#cutChanges)
      tierState.set({ ...claim, cut: { ...claim.cut, count: claim.cut.count + 1 } })
    this.#cutChanges = tableCopies.changeCount
    return tierState.claim?.cut
  }

  #head(): Omit<Snapshot, 'base' | 'files'> {
    const { host, settings, store } = this.#parts.broker
    const { consumeQueueFileBytes, delayLevels, index, rootDir } = store.settings
    const { files, writtenEnd: end } = store.log
    return {
      atMs: host.clock.nowMs(),
      cut: this.#markCut(),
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

  /** Returns the last ones if they are still right. */
  async #facts(): Promise<Facts> {
    const { broker } = this.#parts
    const { deletions, log, segments } = broker.store
    const [deletedTopics, { manifest }, { minOffset, writtenEnd }] = [[...deletions.all], segments, log]
    const last = this.#last
    const isSame = last?.logStart === minOffset && last.facts.segments === manifest
    if (isSame && last.facts.deletedTopics.join() === deletedTopics.join()) return last.facts
    const queueStarts = await queueStartsOf(broker)
    // a start counts only for a queue without records in the cut, and only these two events can have moved that
    const known = new Map(deletedTopics)
    if (log.minOffset > writtenEnd || [...deletions.all].some(([topic, end]) => known.get(topic) !== end))
      throw new StoreMoved('the queues have changed')
    return { deletedTopics, queueStarts, segments: manifest }
  }

  /** No failover and no power loss may take back what the bucket has. */
  async #whenCommitted(end: number): Promise<void> {
    const { host, store } = this.#parts.broker
    const isKept = (): boolean => Math.min(store.confirmedEnd, store.log.durableEnd) >= end
    if (store.isOpen && store.log.durableEnd < end) await store.log.datasync()
    await waitUntil(host.clock, () => isKept() || !store.isOpen, COMMIT_MS_MAX)
    if (!isKept() || !store.isOpen || (await store.copyRule?.whenCommitted?.()) === false)
      throw new MqError('busy', 'the group has not confirmed the newest messages')
  }
}

async function markOf({ end, from }: Range, part: FilePart): Promise<LogMark> {
  const bytes = Buffer.alloc(part.bytes)
  await part.read(bytes, 0)
  return { from, end, crc: crc32(bytes) }
}
