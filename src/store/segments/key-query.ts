import { isBusy } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { indexHash, topicKeyHash, topicTagHash } from '../index/index-keys.ts'
import type { IndexHit } from '../index/index-search.ts'
import type { IndexQuery } from '../index/index-service.ts'
import type { QueueRange, Run, Segment } from './run.ts'
import { storedKeysOf } from './segment-keys.ts'
import type { Segments } from './segments.ts'
import { leavesOf } from './volume.ts'

/** Segments in the bucket that are searched at a time. */
const SEARCHES = 16
/** Segments and blocks in the bucket that one query of a client may read. */
const BUDGET = 256

interface SegmentHit extends IndexHit {
  /** Finds the record in its segment. That of a batch's first message does not, if the run begins after it. */
  readonly position: number
}

type Period = Pick<Run, 'firstStoredMs' | 'lastStoredMs'>

/** A segment with records, and the one whose runs lead to them. */
interface Leaf extends Period {
  readonly leaf: Segment
  readonly segment: Segment
}

/** A block that may have the key. */
interface Candidate extends Period {
  range(): Promise<QueueRange | undefined> | QueueRange
}

/**
 * Like `IndexService.query`, for the records in segments.
 * @param onIncomplete called with the store time up to which the bucket may have further hits, and its error if it has failed.
 *   Without it, the search has no budget: it is complete, or it fails
 */
export async function querySegments(
  segments: Segments,
  query: IndexQuery,
  onIncomplete?: (untilMs: number, error?: unknown) => void,
): Promise<SegmentHit[]> {
  const search = new KeyQuery(segments, query, onIncomplete ? BUDGET : Number.POSITIVE_INFINITY)
  if (!(await search.run())) return querySegments(segments, query, onIncomplete)
  if (search.error && !onIncomplete) throw search.error
  if (search.unreadMs !== undefined) onIncomplete?.(search.unreadMs, search.error)
  return search.hits
}

class KeyQuery {
  readonly hits: SegmentHit[] = []
  unreadMs: number | undefined
  error: unknown
  readonly #segments: Segments
  readonly #query: IndexQuery
  readonly #hash: number
  #budget: number

  constructor(segments: Segments, query: IndexQuery, budget: number) {
    const topicHash = topicKeyHash(query.topic)
    this.#segments = segments
    this.#query = query
    this.#budget = budget
    this.#hash = indexHash(javaHashCode(query.key, query.isTag ? topicTagHash(topicHash) : topicHash))
  }

  /** @returns false if records may have moved to a new segment meanwhile */
  async run(): Promise<boolean> {
    const leaves = newestFirst(this.#leaves())
    const runCounts = new Map(leaves.map(({ segment }) => [segment, segment.named.length]))
    for (let at = 0; at < leaves.length; ) {
      const step = leaves.slice(at, at + (leaves[at]?.leaf.isRemote ? SEARCHES : 1))
      const wanted = step.filter((each) => this.#admits(each, each.leaf))
      const found = await Promise.all(
        wanted.map((each) => this.#candidatesIn(each).catch((error) => this.#failed(each, error))),
      )
      if (wanted.some(({ segment }) => segment.named.length !== runCounts.get(segment))) return false
      for (const [index, each] of wanted.entries())
        await this.#read(found[index] ?? [], each.leaf).catch((error) => this.#failed(each, error))
      at += step.length
    }
    return true
  }

  /** The local segments are still searched. */
  #failed(part: Leaf, error: unknown): undefined {
    if (!part.leaf.isRemote || !isBusy(error)) throw error
    this.error = error
    this.#budget = 0
    this.#admits(part, part.leaf)
    return undefined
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
          firstStoredMs: leaf.layout.firstStoredMs,
          lastStoredMs: leaf.layout.lastStoredMs,
        }))
        .filter((each) => this.#isPromising(each)),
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

  async #read(candidates: Candidate[], leaf: Segment): Promise<void> {
    const { hits } = this
    for (const candidate of newestFirst(candidates)) {
      const range = this.#admits(candidate, leaf) ? await candidate.range() : undefined
      if (range?.topic !== this.#query.topic) continue
      for await (const records of this.#segments.reads.records(range))
        pushAll(hits, hitsIn(records, range.from, this.#isHit))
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

  /** Whether to read a part of a segment. That counts against the budget. */
  #admits(part: Period, { isRemote }: Segment): boolean {
    if (!this.#isPromising(part)) return false
    if (!isRemote || this.#budget-- > 0) return true
    this.unreadMs = Math.max(this.unreadMs ?? 0, Math.min(part.lastStoredMs, this.#query.endMs))
    return false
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
