import { isBusy, MqError } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import { withTimeout } from '../../base/with-timeout.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { indexHash, topicKeyHash, topicTagHash } from '../index/index-keys.ts'
import type { IndexHit } from '../index/index-search.ts'
import type { IndexQuery } from '../index/index-service.ts'
import type { QueueRange, Run, Segment } from './run.ts'
import { storedKeysOf } from './segment-keys.ts'
import type { Segments } from './segments.ts'
import { dataSegmentsOf } from './volume.ts'

/** Number of segments in the bucket that are searched at once. Half of the connections stay free for other work. */
const CONCURRENT_REMOTE_SEARCHES = 32
/**
 * Time limit for searching the bucket. RocketMQ's Java client waits 18 s and reports "no message" after any error
 * (MQAdminImpl); our tools wait 15 s. The remaining time is for reading the messages.
 */
const BUCKET_SEARCH_MS_MAX = 10_000

/** Limits the time for which a query reads the bucket. */
export interface QueryBudget {
  readonly clock: Clock
  /** Called with the store time up to which the bucket may have further hits, and its error if it has failed. */
  readonly onIncomplete: (untilMs: number, error?: unknown) => void
}

interface SegmentHit extends IndexHit {
  /** A log offset by which the record can be looked up in its segment, even if its batch is partly deleted. */
  readonly position: number
}

type Period = Pick<Run, 'firstStoredMs' | 'lastStoredMs'>

/** A segment to search (`leaf`), and the `segment` that the manifest lists for it: the same one, or its volume. */
interface SearchTarget extends Period {
  readonly leaf: Segment
  readonly segment: Segment
  /** Number of valid runs in `segment` when the search began. A change means that records have moved. */
  readonly runCount: number
}

/** A block that may have the key. */
interface CandidateBlock extends Period {
  range(): Promise<QueueRange | undefined> | QueueRange
}

/**
 * Searches the segments for the records with a key, as `IndexService.query` does for the log.
 * @param budget time limit for reading the bucket. Without one, the search is complete, or it fails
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
  // Return a copy, because reads that have outlasted the time limit can still add hits.
  return [...search.hits]
}

class KeyQuery {
  readonly hits: SegmentHit[] = []
  error: unknown
  readonly #segments: Segments
  readonly #query: IndexQuery
  readonly #hash: number
  readonly #deadline: { readonly clock: Clock; readonly atMs: number } | undefined
  /** Names of the segments already searched, so that none is searched again after it is merged into a volume. */
  readonly #searched = new Set<string>()
  #skipsRemote = false
  #hasMoved = false

  /** @param clock set if the query has a time limit */
  constructor(segments: Segments, query: IndexQuery, clock: Clock | undefined) {
    const topicHash = topicKeyHash(query.topic)
    this.#segments = segments
    this.#query = query
    this.#deadline = clock && { clock, atMs: clock.monoMs() + BUCKET_SEARCH_MS_MAX }
    this.#hash = indexHash(javaHashCode(query.key, query.isTag ? topicTagHash(topicHash) : topicHash))
  }

  /** Searches all segments, again if records have moved meanwhile. @returns the newest period that was not searched */
  async run(): Promise<Period | undefined> {
    const leaves = newestFirst(this.#searchTargets())
    const remote: SearchTarget[] = []
    this.#hasMoved = false
    for (const each of leaves) {
      if (each.leaf.isRemote) remote.push(each)
      else await this.#search(each)
    }
    if (remote.length > 0)
      await this.#awaitUntilDeadline(
        mapConcurrently(remote, CONCURRENT_REMOTE_SEARCHES, (each) => this.#search(each)),
      )
    return this.#hasMoved ? this.run() : leaves.find((each) => this.#needsSearch(each))
  }

  async #awaitUntilDeadline(work: Promise<unknown>): Promise<void> {
    if (!this.#deadline) return void (await work)
    const { atMs, clock } = this.#deadline
    const late = new MqError('timeout', 'the query has used its time')
    try {
      await withTimeout(clock, work, Math.max(atMs - clock.monoMs(), 0), () => late)
    } catch (error) {
      if (error !== late) throw error
      this.#skipsRemote = true
    }
  }

  async #search(part: SearchTarget): Promise<void> {
    const { leaf, runCount, segment } = part
    const isSkipped = (): boolean => leaf.isRemote && this.#skipsRemote
    if (isSkipped() || !this.#mayHaveHits(part)) return
    try {
      const candidates = await this.#candidatesIn(part)
      if (segment.named.length !== runCount) {
        this.#hasMoved = true
        return
      }
      for (const candidate of newestFirst(candidates)) {
        if (isSkipped()) return
        if (this.#mayHaveHits(candidate)) await this.#read(candidate)
      }
      this.#searched.add(leaf.name)
    } catch (error) {
      if (!leaf.isRemote || !isBusy(error)) throw error
      this.error = error
      this.#skipsRemote = true
    }
  }

  #searchTargets(): SearchTarget[] {
    const [segments, { beginMs, endMs, topic }] = [this.#segments, this.#query]
    const runs = segments.queueIdsOf(topic).flatMap((queueId) => segments.runsOf({ topic, queueId }))
    const inTime = runs.filter(
      ({ firstStoredMs, lastStoredMs }) => firstStoredMs <= endMs && lastStoredMs >= beginMs,
    )
    return [...new Set(inTime.map(({ segment }) => segment))].flatMap((segment) =>
      dataSegmentsOf(segment)
        .map((leaf) => ({
          leaf,
          segment,
          runCount: segment.named.length,
          firstStoredMs: leaf.layout.firstStoredMs,
          lastStoredMs: leaf.layout.lastStoredMs,
        }))
        .filter((each) => this.#needsSearch(each)),
    )
  }

  async #candidatesIn({ firstStoredMs, leaf, segment }: SearchTarget): Promise<CandidateBlock[]> {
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

  async #read(candidate: CandidateBlock): Promise<void> {
    const { hits } = this
    const range = await candidate.range()
    if (range?.topic !== this.#query.topic) return
    for await (const records of this.#segments.reads.records(range)) {
      // Skip duplicates: a record that has moved is in two of the searched segments.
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

  #mayHaveHits({ firstStoredMs, lastStoredMs }: Period): boolean {
    const { beginMs, countMax, endMs } = this.#query
    return firstStoredMs <= endMs && lastStoredMs >= (this.hits[countMax - 1]?.storedMs ?? beginMs)
  }

  #needsSearch(part: SearchTarget): boolean {
    return !this.#searched.has(part.leaf.name) && this.#mayHaveHits(part)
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
