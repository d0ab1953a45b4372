import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { decodeMessages, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { readerOf, type SourceBroker } from './source-broker.ts'

/** The result of one read from a source queue. */
export interface SourceBatch {
  readonly messages: readonly MessageExt[]
  /** Offset ranges `[from, end)` whose messages have expired or are damaged. */
  readonly lost: readonly (readonly [number, number])[]
  /** Offset of the next read. At the end of the queue, it equals the requested offset. */
  readonly next: number
}

/** Reads the next messages of a source queue. @throws ClientError */
export function readBatch(
  source: SourceBroker,
  queue: TopicQueue,
  { offset, countMax }: { readonly offset: number; readonly countMax: number },
): Promise<SourceBatch> {
  return (source.held.knowsKafka ? readCommittedBatch : pullBatch)(source, queue, offset, countMax)
}

/** Reads from a broker that reports lost ranges itself, because its offset gaps need not be losses. */
async function readCommittedBatch(
  { address, servers }: SourceBroker,
  queue: TopicQueue,
  offset: number,
  maxNum: number,
): Promise<SourceBatch> {
  const fields = { ...queue, offset, maxNum }
  const { body, extFields } = await servers.broker(address, RequestCode.TERN_READ_COMMITTED, fields)
  const messages = decodeMessages(body, () => undefined)
  const first = Number(extFields.first)
  return { messages, lost: first > offset ? [[offset, first]] : [], next: Number(extFields.next) }
}

/** Reads with ordinary pulls. Every offset once had a message here, so each gap is a loss. */
async function pullBatch(
  source: SourceBroker,
  queue: TopicQueue,
  offset: number,
  countMax: number,
): Promise<SourceBatch> {
  const reader = readerOf(source, queue, offset)
  const messages = await reader.next(countMax)
  const lost: [number, number][] = []
  let expected = offset
  for (const found of [...messages.map(({ queueOffset }) => queueOffset), reader.offset]) {
    if (found > expected) lost.push([expected, found])
    expected = found + 1
  }
  return { messages, lost, next: reader.offset }
}
