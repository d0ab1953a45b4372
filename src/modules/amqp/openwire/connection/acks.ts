import type { Transaction } from '../../jms/client/transaction.ts'
import type { UnackedMessages } from '../../jms/client/unacked-messages.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { JMS_RETURNS_MAX } from '../../model/rules/jms-rules.ts'
import { ACK_TYPES } from '../codec/commands.ts'
import { skipDestination } from '../codec/destinations.ts'
import { malformed, type Reader } from '../codec/reader.ts'
import { throwable } from '../codec/shape.ts'
import { ID_TYPES } from '../codec/type-codes.ts'
import type { ClientState } from './client-state.ts'
import { readTransactionId } from './transactions.ts'

/** How each ack type settles a message. The other types only free prefetch credit. */
const VERDICTS: Readonly<Record<number, Verdict>> = {
  [ACK_TYPES.poison]: 'rejected',
  [ACK_TYPES.consumed]: 'consumed',
  [ACK_TYPES.individual]: 'consumed',
  [ACK_TYPES.unmatched]: 'consumed',
  // Requeue a message that the client reports as expired, so that the queue's own expiry handles it.
  [ACK_TYPES.expired]: 'returned',
}

/** The longest rejection cause that is kept, as in ActiveMQ. */
const CAUSE_LENGTH_MAX = 1024

/** Handles `MESSAGE_ACK` without decoding it into objects. */
export function acknowledge({ client, consumers, ids, transactions }: ClientState, reader: Reader): void {
  reader.skip(5)
  skipDestination(reader)
  const transactionId = readTransactionId(reader)
  reader.require(ID_TYPES.consumer)
  reader.skipString()
  const consumer = consumers.get(reader.long(), reader.long())
  const kind = reader.byte()
  const given = ids.readTag(reader)
  const last = ownTag(ids.readTag(reader), client.dispatch.tag)
  const count = reader.int()
  if (kind < ACK_TYPES.delivered || kind > ACK_TYPES.expired) throw malformed(`an ack has the type ${kind}`)
  const isSingle = kind === ACK_TYPES.individual || (given === undefined && count === 1)
  const first = isSingle ? last : ownTag(given, client.dispatch.tag)
  const held = consumer?.source.held
  const verdict = verdictOf(kind, held, last)
  const cause = readCause(reader)
  consumer?.free(first, last)
  if (!verdict || consumer?.source.order.isBrowser) return
  const transaction = transactions.get(transactionId)
  const settled =
    held && first !== last && last > 0
      ? settleRange(client, { held, first, last, count }, verdict, transaction, cause)
      : Number(held?.settle(last, verdict, transaction, cause) ?? 0)
  if (transaction && settled < count)
    transaction.failure ??= new Refusal(
      'invalid',
      'it acknowledges messages of an earlier connection or a closed consumer',
    )
}

function verdictOf(kind: number, held: UnackedMessages | undefined, tag: number): Verdict | undefined {
  // Reject a message that is repeatedly acked as expired, or a client with a fast clock would keep getting it.
  const isEarly = kind === ACK_TYPES.expired && (held?.returnCountOf(tag) ?? 0) >= JMS_RETURNS_MAX
  return isEarly ? 'rejected' : VERDICTS[kind]
}

/** Reads a rejection's cause, formatted as Java prints exceptions. Only poison acks have one, from OpenWire 7 on. */
function readCause(reader: Reader): string | undefined {
  const cause = reader.at < reader.end ? throwable.read(reader) : undefined
  return cause && `${cause.name}: ${cause.text ?? ''}`.slice(0, CAUSE_LENGTH_MAX)
}

/** Returns the tag if this connection has issued it, or else 0, which matches no message. */
function ownTag(tag: number | undefined, latest: number): number {
  return tag !== undefined && tag > 0 && tag <= latest ? tag : 0
}

/** Settles a range of tags, and returns how many. Refuses a range with more messages than the ack declares. */
function settleRange(
  client: ClientState['client'],
  { count, first, held, last }: { held: UnackedMessages; first: number; last: number; count: number },
  verdict: Verdict,
  transaction: Transaction | undefined,
  cause: string | undefined,
): number {
  const tags = held.tagsIn(first, last)
  const found = tags.length
  if (first < last && found <= count) {
    client.settleMany(tags, verdict, transaction, (tag) => held.settle(tag, verdict, transaction, cause))
    return found
  }
  const refusal = new Refusal(
    'invalid',
    `an ack for ${count} messages names a range of ${found}; acknowledge reordered messages one by one`,
  )
  if (transaction) transaction.failure ??= refusal
  throw refusal
}
