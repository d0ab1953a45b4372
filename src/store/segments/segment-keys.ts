import { pushAll } from '../../base/lists.ts'
import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { type RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { IndexKeys, indexHash, topicKeyHash, topicTagHash } from '../index/index-keys.ts'
import type { IndexHit } from '../index/index-search.ts'
import type { IndexQuery } from '../index/index-service.ts'
import type { KeyedBlock } from './segment-search.ts'
import type { Segments } from './segments.ts'

const keys = new IndexKeys()
const properties = new PropertyScan()
let last = { topic: '', hash: 0 }

/** See `KeysOf`. The result is valid until the next call. */
export function storedKeysOf(record: RecordScan): IndexKeys {
  const { topic } = record
  if (topic !== last.topic) last = { topic, hash: topicKeyHash(topic) }
  properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
  keys.collectStored(last.hash, record, properties)
  return keys
}

interface SegmentHit extends IndexHit {
  /** Finds the record in its segment. That of a batch's first message does not, if the run begins after it. */
  readonly position: number
}

/** Like `IndexService.query`, for the records in segments. */
export async function querySegments(segments: Segments, query: IndexQuery): Promise<SegmentHit[]> {
  const { beginMs, countMax, endMs, topic } = query
  const topicHash = topicKeyHash(topic)
  const hash = indexHash(javaHashCode(query.key, query.isTag ? topicTagHash(topicHash) : topicHash))
  const isHit = (record: RecordScan): boolean => {
    if (record.storeTimestampMs < beginMs || record.storeTimestampMs > endMs) return false
    const { count, hashes } = storedKeysOf(record)
    return hashes.subarray(0, count).includes(hash)
  }
  const hits: SegmentHit[] = []
  /** Newest first, as long as they can improve the result. */
  function* promising<Part extends KeyedBlock>(parts: Part[]): Generator<Part> {
    for (const part of parts.sort((one, other) => other.lastStoredMs - one.lastStoredMs)) {
      if (part.lastStoredMs < (hits[countMax - 1]?.storedMs ?? beginMs)) return
      if (part.firstStoredMs <= endMs) yield part
    }
  }
  const runs = segments.queueIdsOf(topic).flatMap((queueId) => segments.runsOf({ topic, queueId }))
  const searched = new Set<string>()
  for (const { segment } of promising(runs)) {
    if (searched.has(segment.name)) continue
    searched.add(segment.name)
    const blocks = await segments.reads.blocksWithKey(segment, topic, hash)
    // its records may have moved to a new segment
    if (segment.named.length === 0) return querySegments(segments, query)
    for (const block of promising(blocks)) {
      for await (const records of segments.reads.records(block))
        pushAll(hits, hitsIn(records, block.from, isHit))
      hits.sort((one, other) => other.physicalOffset - one.physicalOffset).splice(countMax)
    }
  }
  return hits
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
