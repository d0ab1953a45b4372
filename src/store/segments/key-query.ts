import { isBusy, MqError } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { inTime } from '../../base/in-time.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { indexHash, topicKeyHash, topicTagHash } from '../index/index-keys.ts'
import type { IndexHit } from '../index/index-search.ts'
import type { IndexQuery } from '../index/index-service.ts'
import type { QueueRange, Run, Segment } from './run.ts'
import { storedKeysOf } from './segment-keys.ts'
import type { Segments } from './segments.ts'
import { leavesOf } from './volume.ts'

/** Segments in the bucket that are searched at a time. Consumers and uploads keep half of the connections. */
const SEARCHES = 32
/**
 * RocketMQ's Java client waits 18 s, and reports "no message" after a timeout and after any error (MQAdminImpl).
 * Our tools wait 15 s. The rest of that time is for reading the messages.
 */
const BUDGET_MS = 10_000

/** Limits the time for which a query reads the bucket. */
export interface QueryBudget {
  readonly clock: Clock
  /** Called with the store time up to which the bucket may have further hits, and its error if it has failed. */
  readonly onIncomplete: (untilMs: number, error?: unknown) => void
}

interface SegmentHit extends IndexHit {
  /** Finds the record in its segment. That of a batch's first message does not, if the run begins after it. */
  readonly position: number
}

type Period = Pick<Run, 'firstStoredMs' | 'lastStoredMs'>

/** A segment with records, and the one whose runs lead to them. */
interface Leaf extends Period {
  readonly leaf: Segment
  readonly segment: Segment
  /** Of `segment`. It changes when records move to another one. */
  readonly runCount: number
}

/** A block that may have the key. */
interface Candidate extends Period {
  range(): Promise<QueueRange | undefined> | QueueRange
}

/**
 * Like `IndexService.query`, for the records in segments.
 * @param budget without one, the search is complete, or it fails
 */
export async function querySegments(
  segments: Segments,
  query: IndexQuery,
  budget?: QueryBudget,
): Promise<SegmentHit[]> {
  const search = new KeyQuery(segments, query, budget?.clock)
  const unread = await search.run()
  if (search.error && !budget) throw search.error
  if (unread) budget?.onIncomplete(Math.min(unread.lastStoredMs, query.endMs), search.error)
  // reads that have outlasted the budget can still add hits
  return [...search.hits]
}

class KeyQuery {
  readonly hits: SegmentHit[] = []
  error: unknown
  readonly #segments: Segments
  readonly #query: IndexQuery
  readonly #hash: number
  readonly #deadline: { readonly clock: Clock; readonly atMs: number } | undefined
  /** By name, which a segment keeps in a volume. */
  readonly #searched = new Set<string>()
  #skipsRemote = false
  #hasMoved = false

  /** @param clock set if the query has a budget */
  constructor(segments: Segments, query: IndexQuery, clock: Clock | undefined) {
    const topicHash = topicKeyHash(query.topic)
    this.#segments = segments
    this.#query = query
    this.#deadline = clock && { clock, atMs: clock.monoMs() + BUDGET_MS }
    this.#hash = indexHash(javaHashCode(query.key, query.isTag ? topicTagHash(topicHash) : topicHash))
  }

  /** Repeats itself for the new segments if records have moved meanwhile. @returns the newest part that it has left out */
  async run(): Promise<Period | undefined> {
    const leaves = newestFirst(this.#leaves())
    const remote: Leaf[] = []
    this.#hasMoved = false
    for (const each of leaves) {
      if (each.leaf.isRemote) remote.push(each)
      else await this.#search(each)
    }
    if (remote.length > 0) await this.#inBudget(sideBySide(remote, SEARCHES, (each) => this.#search(each)))
    return this.#hasMoved ? this.run() : leaves.find((each) => this.#isOpen(each))
  }

  async #inBudget(work: Promise<unknown>): Promise<void> {
    if (!this.#deadline) return void (await work)
    const { atMs, clock } = this.#deadline
    const late = new MqError('timeout', 'the query has used its time')
    try {
      await inTime(clock, work, Math.max(atMs - clock.monoMs(), 0), () => late)
    } catch (error) {
      if (error !== late) throw error
      this.#skipsRemote = true
    }
  }

  async #search(part: Leaf): Promise<void> {
    const { leaf, runCount, segment } = part
    const isSkipped = (): boolean => leaf.isRemote && this.#skipsRemote
    if (isSkipped() || !this.#isPromising(part)) return
    try {
      const candidates = await this.#candidatesIn(part)
      if (segment.named.length !== runCount) {
        this.#hasMoved = true
        return
      }
      for (const candidate of newestFirst(candidates)) {
        if (isSkipped()) return
        if (this.#isPromising(candidate)) await this.#read(candidate)
      }
      this.#searched.add(leaf.name)
    } catch (error) {
      if (!leaf.isRemote || !isBusy(error)) throw error
      this.error = error
      this.#skipsRemote = true
    }
  }

  #leaves(): Leaf[] {
    const [segments, { beginMs, endMs, topic }] = [this.#segments, this.#query]
    const runs = segments.queueIdsOf(topic).flatMap((queueId) => segments.runsOf({ topic, queueId }))
    const inTime = runs.filter(
      ({ firstStoredMs, lastStoredMs }) => firstStoredMs <= endMs && lastStoredMs >= beginMs,
    )
    return [...new Set(inTime.map(({ segment }) => segment))].flatMap((segment) =>
      leavesOf(segment)
        .map((leaf) => ({
          leaf,
          segment,
          runCount: segment.named.length,
          firstStoredMs: leaf.layout.firstStoredMs,
          lastStoredMs: leaf.layout.lastStoredMs,
        }))
        .filter((each) => this.#isOpen(each)),
    )
  }

  async #candidatesIn({ firstStoredMs, leaf, segment }: Leaf): Promise<Candidate[]> {
    const { reads } = this.#segments
    if (leaf === segment) {
      const blocks = await reads.find((search) =>
        search.blocksWithKey(segment, this.#query.topic, this.#hash),
      )
      return blocks.map((block) => ({ ...block, range: () => block }))
    }
    const rows = await reads.find((search) => search.rowsWith(leaf, this.#hash))
    return rows.map((row) => ({
      firstStoredMs,
      lastStoredMs: row.lastStoredMs,
      range: () => reads.find((search) => search.rangeOf(leaf, row)),
    }))
  }

  async #read(candidate: Candidate): Promise<void> {
    const { hits } = this
    const range = await candidate.range()
    if (range?.topic !== this.#query.topic) return
    for await (const records of this.#segments.reads.records(range)) {
      // a record that has moved is in two of the searched segments
      const known = new Set(hits.map(({ position }) => position))
      for (const hit of hitsIn(records, range.from, this.#isHit)) if (!known.has(hit.position)) hits.push(hit)
      hits.sort((one, other) => other.physicalOffset - one.physicalOffset).splice(this.#query.countMax)
    }
  }

  readonly #isHit = (record: RecordScan): boolean => {
    const { beginMs, endMs } = this.#query
    if (record.storeTimestampMs < beginMs || record.storeTimestampMs > endMs) return false
    const { count, hashes } = storedKeysOf(record)
    return hashes.subarray(0, count).includes(this.#hash)
  }

  #isPromising({ firstStoredMs, lastStoredMs }: Period): boolean {
    const { beginMs, countMax, endMs } = this.#query
    return firstStoredMs <= endMs && lastStoredMs >= (this.hits[countMax - 1]?.storedMs ?? beginMs)
  }

  #isOpen(part: Leaf): boolean {
    return !this.#searched.has(part.leaf.name) && this.#isPromising(part)
  }
}

function newestFirst<Part extends Period>(parts: Part[]): Part[] {
  return parts.sort((one, other) => other.lastStoredMs - one.lastStoredMs)
}

function* hitsIn(
  records: Buffer,
  from: number,
  isHit: (record: RecordScan) => boolean,
): Generator<SegmentHit> {
  for (const record of recordsIn(records)) {
    if (!isHit(record)) continue
    const { physicalOffset, queueOffset, storeTimestampMs: storedMs } = record
    yield { physicalOffset, storedMs, position: physicalOffset + Math.max(from - queueOffset, 0) }
  }
}
