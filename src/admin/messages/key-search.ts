import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import { bytesOfHex, hasKey, keysOf } from '../dialects/message-content.ts'
import { countText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import type { VerbContext } from '../verb.ts'
import { TIME_MAX } from './message-filter.ts'
import { queryMessages } from './message-lookup.ts'
import { type FoundMessage, TopicScan } from './topic-scan.ts'

/** The maximum number of messages that a search without the key index reads. */
const SCAN_MAX = 1_000_000

/** How many messages are scanned between two progress updates. */
const PROGRESS_COUNT = 1024

type Query = Parameters<typeof queryMessages>[1]
type Result = Awaited<ReturnType<typeof queryMessages>>

/** Finds the newest messages with a key or tag, sorted oldest first. Scans the topic for a key that is not indexed. */
export async function findMessages(context: VerbContext, query: Query): Promise<Result> {
  const { isTag, key } = query
  const result = await queryMessages(context, query)
  // The key index stores only hashes, so filter out collisions.
  const found = result.found.filter(({ message }) =>
    isTag ? message.properties.get(PropertyName.TAGS) === key : keysOf(message).includes(key),
  )
  const isFinal =
    isTag || found.length > 0 || result.failure !== undefined || !(await mayBeUnindexed(context, key))
  return isFinal ? { ...result, found } : scanFor(context, query)
}

async function mayBeUnindexed({ dialects }: VerbContext, key: string): Promise<boolean> {
  const lacks = ({ records }: Dialect): boolean =>
    records !== undefined && (bytesOfHex(key) !== undefined || !records.isIndexed(Buffer.from(key)))
  return dialects.all.some(lacks) && ((await dialects.served()) ?? dialects.all).some(lacks)
}

/** Searches for a key by reading all queues, because producers can use any partitioner. */
async function scanFor(context: VerbContext, { from, key, max, to, topic }: Query): Promise<Result> {
  const toMs = to === TIME_MAX ? undefined : to
  const scan = await TopicScan.open(context, { topic, order: 'newest', fromMs: from, toMs })
  const found: FoundMessage[] = []
  while (found.length < max && scan.count < SCAN_MAX) {
    const next = await scan.next()
    if (!next) break
    if (hasKey(context.dialects, next.message, key)) found.unshift(next)
    if (scan.count % PROGRESS_COUNT === 0)
      context.progress(scan.count, Math.min(scan.total, SCAN_MAX), 'messages')
  }
  const isCut = found.length === max
  if (!isCut && (await scan.hasMore()))
    context.warn(
      `the index does not have such keys, and only the newest ${countText(scan.count, 'message')} were read. Choose an earlier time, or read all with ${ternmqCommand('message', 'export', topic, '--key', key)}`,
    )
  return { found, failure: undefined, isCut, unsearchedMs: undefined }
}
