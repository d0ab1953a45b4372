import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { decodeMessages, type MessageExt } from '../../../../protocol/message/message-codec.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { readerOf, type SourceBroker } from './source-broker.ts'

/** The next offsets of a queue of the source. */
export interface SourcePart {
  readonly messages: readonly MessageExt[]
  /** The offsets whose messages have expired or are damaged, each from its first to before its second number. */
  readonly lost: readonly (readonly [number, number])[]
  /** Offset after the part. At the end of the queue it is the one that was asked for. */
  readonly next: number
}

/** @throws ClientError */
export function readPart(
  source: SourceBroker,
  queue: TopicQueue,
  { offset, countMax }: { readonly offset: number; readonly countMax: number },
): Promise<SourcePart> {
  return (source.held.knowsKafka ? committedPart : pulledPart)(source, queue, offset, countMax)
}

/** Transactions, compaction and deletions leave offsets without a message, so only the broker knows what is lost. */
async function committedPart(
  { address, servers }: SourceBroker,
  queue: TopicQueue,
  offset: number,
  maxNum: number,
): Promise<SourcePart> {
  const fields = { ...queue, offset, maxNum }
  const { body, extFields } = await servers.broker(address, RequestCode.TERN_READ_COMMITTED, fields)
  const messages = decodeMessages(body, () => undefined)
  const first = Number(extFields.first)
  return { messages, lost: first > offset ? [[offset, first]] : [], next: Number(extFields.next) }
}

/** Each offset has had a message. */
async function pulledPart(
  source: SourceBroker,
  queue: TopicQueue,
  offset: number,
  countMax: number,
): Promise<SourcePart> {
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
