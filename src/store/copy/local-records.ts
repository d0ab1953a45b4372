import { MqError } from '../../base/errors.ts'
import { lowestOf } from '../../base/lists.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { TRACE_QUEUE } from '../damage/record-traces.ts'
import type { Range } from '../files/range-set.ts'
import type { MessageStore } from '../message-store.ts'
import { overlap, type QueueRange } from '../segments/run.ts'
import { UNDECIDED_RUNS } from '../segments/segment-files.ts'
import { tracesInLog } from './log-traces.ts'
import {
  emptyPart,
  type QueueList,
  type RecordPage,
  type RecordPart,
  type RecordSource,
  type SourceState,
} from './record-source.ts'

const PAGE_BYTES = 512 * 1024
const PAGE_RECORDS = 4096
const LIST_QUEUES = 4096
const NEXT_PAGE_MS_MAX = 30_000

/** Queues that are opened per turn. */
const QUEUES_PER_TURN = 32

/** Serves this store's confirmed records to other replicas, from segments and log. Damage is reported as such. */
export class LocalRecords implements RecordSource {
  readonly #messageStore: MessageStore
  readonly #isMaster: boolean

  constructor(store: MessageStore, isMaster: boolean) {
    this.#messageStore = store
    this.#isMaster = isMaster
  }

  async state(): Promise<SourceState> {
    const { retentionRules } = this.#store
    const heldFrom = retentionRules?.hasRules ? await retentionRules.heldFrom(true) : undefined
    const { confirmedEnd, damage, expiredEnd, log } = this.#store
    return {
      logStart: log.minOffset,
      confirmedEnd,
      expiredEnd,
      lacksSorted: damage.sorted.isIncomplete,
      carriedFrom: Number.isFinite(heldFrom) ? heldFrom : undefined,
      isMaster: this.#isMaster,
    }
  }

  async list(after: string): Promise<QueueList> {
    const { clock, queues: table, segments } = this.#store
    const [lastTopic = '', lastId] = after.split(' ')
    const names = await table.folders.listNames(new WorkSlices(clock))
    const topics = [...new Set([...names, ...table.namesInMemory(), ...segments.topics()])]
    const slices = new WorkSlices(clock, QUEUES_PER_TURN)
    const traces = { ...TRACE_QUEUE, from: this.#store.expiredEnd, end: this.#store.confirmedEnd }
    const queues: QueueRange[] = after === '' ? [traces] : []
    const listed = (next?: string): QueueList => ({ queues, confirmedEnd: this.#store.confirmedEnd, next })
    for (const topic of topics.filter((name) => name >= lastTopic && name !== TRACE_QUEUE.topic).sort()) {
      const ids = this.#idsOf(topic).filter((id) => topic > lastTopic || id > Number(lastId))
      for (const queueId of ids) {
        if (slices.isDue()) await slices.pause()
        const queue = this.#store.queues.existing(topic, queueId)
        if (queue) queues.push({ topic, queueId, from: queue.localStart, end: queue.maxOffset })
        if (queues.length === LIST_QUEUES) return listed(`${topic} ${queueId}`)
      }
    }
    return listed()
  }

  read(range: QueueRange): Promise<RecordPage> {
    return this.#page(range, () =>
      this.#store.damage.sorted.isIncomplete ? this.#readKnown(range) : this.#read(range),
    )
  }

  /** Reads a range of a queue, and reports all offsets that neither a segment nor the log covers as `missing`. */
  readKnown(range: QueueRange): Promise<RecordPage> {
    return this.#page(range, () => this.#readKnown(range))
  }

  async #page(range: QueueRange, read: () => Promise<RecordPart | undefined>): Promise<RecordPage> {
    for (;;) {
      const version = this.#versionOf(range)
      const part = await read()
      if (!part || version !== this.#versionOf(range)) continue
      if (part.next < range.end) this.#expectNextPageRequest(range)
      return { ...part, version }
    }
  }

  #expectNextPageRequest({ queueId, topic }: QueueRange): void {
    const { clock, queues, segments } = this.#store
    const queue = topic === TRACE_QUEUE.topic ? undefined : queues.existing(topic, queueId)
    if (queue) segments.damage.copiedUntilMs.set(queue, clock.monoMs() + NEXT_PAGE_MS_MAX)
  }

  get #store(): MessageStore {
    if (!this.#messageStore.isOpen) throw new MqError('shuttingDown', 'its store is closed')
    return this.#messageStore
  }

  #idsOf(topic: string): number[] {
    const { queues, segments } = this.#store
    const ids = new Set([...(queues.has(topic) ? queues.idsOf(topic) : []), ...segments.queueIdsOf(topic)])
    return [...ids].sort((one, other) => one - other)
  }

  #versionOf(range: QueueRange): string {
    const runs = this.#store.segments.runsOf(range).filter(({ from }) => from < range.end)
    return String(crc32Of(Buffer.from(runs.map(({ segment }) => segment.name).join())))
  }

  /** Reads only what runs and log cover: an incomplete store cannot tell whether other offsets have records. */
  async #readKnown(range: QueueRange): Promise<RecordPart | undefined> {
    const { log, queues, segments } = this.#store
    const { queueId, topic } = range
    const logStart = topic === TRACE_QUEUE.topic ? log.minOffset : queues.existing(topic, queueId)?.logStart
    const inLog = { from: Math.max(logStart ?? range.end, segments.sealedEnd(range)), end: range.end }
    const known = segments.runsOf(range).find(({ end }) => end > range.from) ?? inLog
    if (known.from > range.from) return emptyPart('missing', Math.min(known.from, range.end))
    const part = await this.#read({ ...range, end: Math.min(known.end, range.end) })
    return part?.kind === 'expired' ? emptyPart('missing', part.next) : part
  }

  /** Reads the first part of a range from segments or the log. Undefined if the read must be repeated. */
  async #read(range: QueueRange): Promise<RecordPart | undefined> {
    if (range.topic === TRACE_QUEUE.topic) return this.#readTraces(range)
    const { from, end } = range
    const sealedEnd = this.#store.segments.sealedEnd(range)
    const queue = this.#store.queues.existing(range.topic, range.queueId)
    if (!queue || from >= queue.maxOffset)
      return emptyPart(this.#store.damage.isRepairRequired ? 'waiting' : 'missing', end)
    if (from < queue.localStart) return emptyPart('expired', Math.min(queue.localStart, end))
    const { decidedEnd } = queue
    if (from < Math.min(decidedEnd, sealedEnd))
      return this.#readSorted({ ...range, end: Math.min(decidedEnd, sealedEnd, end) })
    if (from >= sealedEnd && from < queue.logStart) return emptyPart('records', Math.min(queue.logStart, end))
    const part = await (from < sealedEnd
      ? this.#readSorted({ ...range, end: Math.min(sealedEnd, end) })
      : this.#readLog(queue, { ...range, end: Math.min(queue.maxOffset, end) }))
    return part?.kind === 'records' ? this.#committedOf(queue, from, part) : part
  }

  /** Removes transaction markers and aborted records. Stops before an open transaction, unless `from` is inside it. */
  #committedOf(queue: ConsumeQueue, from: number, part: RecordPart): RecordPart {
    const { features, retentionRules } = this.#store
    if (!retentionRules) return part
    const kept: Buffer[] = []
    for (const record of recordsIn(part.records)) {
      const fate = retentionRules.transactionOutcomeOf(queue, record)
      if (fate === 'kept') kept.push(part.records.subarray(record.at, record.at + record.bytes))
      if (fate !== 'undecided') continue
      if (!features.state.used.includes(UNDECIDED_RUNS.name))
        throw new MqError('busy', `topic ${queue.topic} has an open transaction`)
      if (record.queueOffset <= from) return { ...part, kind: 'undecided' }
      return { ...part, records: Buffer.concat(kept), next: record.queueOffset }
    }
    return { ...part, records: Buffer.concat(kept) }
  }

  async #readTraces(range: QueueRange): Promise<RecordPart | undefined> {
    const { from, end } = range
    const { expiredEnd, log, segments } = this.#store
    const sealedEnd = segments.sealedEnd(range)
    if (from < expiredEnd) return emptyPart('expired', Math.min(expiredEnd, end))
    if (from < sealedEnd) return this.#readSorted({ ...range, end: Math.min(sealedEnd, end) })
    if (from < log.minOffset) return emptyPart('records', Math.min(log.minOffset, end))
    return tracesInLog(this.#store, range)
  }

  async #readSorted(range: QueueRange): Promise<RecordPart | undefined> {
    const { damage, reads } = this.#store.segments
    const [waiting, lost] = [overlappingRanges(range, damage.waiting), overlappingRanges(range, damage.lost)]
    const bad = [...waiting, ...lost]
    const first = bad.find(({ from }) => from <= range.from)
    if (first)
      return emptyPart(waiting.includes(first) ? 'waiting' : 'missing', Math.min(first.end, range.end))
    const intact = { ...range, end: lowestOf([range.end, ...bad.map(({ from }) => from)]) }
    const blocks: Buffer[] = []
    let bytes = 0
    try {
      for await (const block of reads.records(intact)) {
        blocks.push(block)
        bytes += block.length
        if (bytes >= PAGE_BYTES) break
      }
    } catch (error) {
      if (!(error instanceof AwaitsRepair && damage.overlaps(intact))) throw error
    }
    if (damage.overlaps(intact)) return undefined
    let next = intact.end
    if (bytes >= PAGE_BYTES)
      for (const { count, queueOffset } of recordsIn(blocks.at(-1) as Buffer)) next = queueOffset + count
    return { kind: 'records', records: Buffer.concat(blocks), next }
  }

  async #readLog(queue: ConsumeQueue, { from, end }: QueueRange): Promise<RecordPart | undefined> {
    const store = this.#store
    const reader = store.makeReader(PAGE_RECORDS, true)
    const request = {
      queueOffset: from,
      countMax: PAGE_RECORDS,
      bytesMax: PAGE_BYTES,
      filter: undefined,
      isWhole: true,
    }
    if (reader.read(queue, request, end) === 'loading') {
      const entry = store.damage.isWaiting ? queue.entrySync(from) : undefined
      if (entry && store.damage.waiting.overlaps(entry.physicalOffset, entry.physicalOffset + entry.bytes))
        return emptyPart('waiting', from + 1)
      await reader.load()
      return undefined
    }
    const records = Buffer.allocUnsafe(reader.slices.bytes)
    reader.slices.copyTo(records, 0)
    return this.#contiguousRecordsOf(records, { from, end: reader.nextBeginOffset })
  }

  /** Keeps the records up to the first missing offset. In the log, that means the reader has skipped damage. */
  #contiguousRecordsOf(records: Buffer, { from, end }: Range): RecordPart {
    const { retentionRules } = this.#store
    const kept: Buffer[] = []
    let [next, bytes, resumesAt] = [from, 0, end]
    for (const stored of recordsIn(records)) {
      resumesAt = stored.queueOffset
      const record = retentionRules ? retentionRules.completed(stored) : stored
      if (!record || resumesAt > next || bytes >= PAGE_BYTES) break
      next = record.queueOffset + record.count
      kept.push(record.buffer.subarray(record.at, record.at + record.bytes))
      bytes += record.bytes
    }
    if (next === from) return emptyPart('missing', Math.max(resumesAt, from + 1))
    return { kind: 'records', records: Buffer.concat(kept), next }
  }
}

/** Returns those of `ranges` that overlap `range`. */
export function overlappingRanges<Each extends QueueRange>(
  range: QueueRange,
  ranges: readonly Each[],
): Each[] {
  return ranges.filter((each) => overlap(each, range))
}
