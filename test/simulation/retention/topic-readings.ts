import type { Clock } from '#ternmq/base/host.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { ListOffsets, SpecialTimestamp } from '#ternmq/modules/kafka/gateway/fetch/list-offsets-api.ts'
import { fetchedBatches, fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { committedRecords } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import type { LeaderLink } from './leader-link.ts'
import type { Read, Reading } from './topic-ledger.ts'

/** The header or property that names a record, also a tombstone. */
export const ID = 'id'

const PULL = {
  ...{ consumerGroup: 'readers', queueId: 0, maxMsgNums: 32, sysFlag: 4, commitOffset: 0 },
  ...{ subscription: '*', suspendTimeoutMillis: 0, subVersion: 0, expressionType: 'TAG' },
}

const PULLED: ReadonlySet<number> = new Set([
  ...[ResponseCode.SUCCESS, ResponseCode.PULL_NOT_FOUND],
  ...[ResponseCode.PULL_RETRY_IMMEDIATELY, ResponseCode.PULL_OFFSET_MOVED],
])

export interface Readings {
  readonly kafka: Reading
  readonly rocketmq: Reading
  /** Size of the records as single messages. */
  readonly bytes: number
}

/**
 * Reads a topic from its start with both protocols, at one broker that leads before and afterwards.
 * @returns a text if a consumer would have to wait or to try again
 */
export async function readTopic(link: LeaderLink, topic: string, clock: Clock): Promise<Readings | string> {
  const beganMs = clock.nowMs()
  const fetched = await fetchAll(link, topic)
  if (typeof fetched === 'string') return fetched
  const pulled = await pullAll(link, topic, fetched.end)
  if (typeof pulled === 'string') return pulled
  if ((await startOf(link, topic)) === undefined) return 'the leader has changed'
  const shared = { beganMs, endedMs: clock.nowMs() }
  return {
    kafka: { ...shared, ...fetched, by: `Kafka's consumer at ${link.seat?.host}` },
    rocketmq: { ...shared, ...pulled, by: `RocketMQ's consumer at ${link.seat?.host}` },
    bytes: pulled.bytes,
  }
}

type Content = Pick<Reading, 'end' | 'records'>

async function startOf(link: LeaderLink, topic: string): Promise<number | undefined> {
  const partitions = [{ partition: 0, timestamp: SpecialTimestamp.EARLIEST }]
  const found = (await link.kafka(ListOffsets, { topics: [{ topic, partitions }] }))?.topics[0]?.partitions[0]
  return found?.errorCode === ErrorCode.NONE ? found.offset : undefined
}

async function fetchAll(link: LeaderLink, topic: string): Promise<Content | string> {
  const records: Read[] = []
  for (let offset = await startOf(link, topic); offset !== undefined; ) {
    const response = await link.kafka(
      Fetch,
      fetchOf(topic, [offset], { isolationLevel: 1, partitionMaxBytes: 40_000 }),
    )
    const partition = response && partitionsOf(response)[0]
    if (partition?.errorCode !== ErrorCode.NONE)
      return `the fetch at ${offset} gets the error ${partition?.errorCode}`
    const batches = fetchedBatches(partition)
    const committed = new Set(committedRecords(partition).map((record) => record.offset))
    for (const record of batches.flatMap((batch) => batch.records))
      if (record.offset >= offset && committed.has(record.offset)) records.push(readOf(record))
    const next: number = batches.at(-1)?.nextOffset ?? offset
    if (next >= partition.highWatermark) return { records, end: partition.highWatermark }
    if (next <= offset) return `the fetch waits at ${offset}`
    offset = next
  }
  return 'its start is unknown'
}

function readOf({
  headers,
  offset,
  value,
}: ReturnType<typeof fetchedBatches>[number]['records'][number]): Read {
  return { id: String(new Map(headers).get(ID)), offset, value: value ?? Buffer.alloc(0) }
}

async function pullAll(
  link: LeaderLink,
  topic: string,
  endMin: number,
): Promise<(Content & { bytes: number }) | string> {
  const records: Read[] = []
  let bytes = 0
  for (let offset = 0; ; ) {
    const response = await link.rocketmq(RequestCode.PULL_MESSAGE, { ...PULL, topic, queueOffset: offset })
    if (!response || !PULLED.has(response.code)) return `the pull at ${offset} fails: ${response?.remark}`
    for (const { body, properties, queueOffset } of decodeMessages(response.body))
      records.push({ id: String(properties.get(ID)), offset: queueOffset, value: body })
    bytes += response.body.length
    const next = Number(response.extFields.nextBeginOffset)
    if (next >= Math.max(endMin, Number(response.extFields.maxOffset))) return { records, end: next, bytes }
    if (!(next > offset)) return `the pull waits at ${offset}`
    offset = next
  }
}
