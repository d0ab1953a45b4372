import type { HeldMessages } from '../../jms/client/held-messages.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { JMS_RETURNS_MAX } from '../../model/rules/jms-rules.ts'
import { ACKS } from '../codec/commands.ts'
import { skipDestination } from '../codec/destinations.ts'
import { malformed, type Reader } from '../codec/reader.ts'
import { throwable } from '../codec/shape.ts'
import { ID_TYPES } from '../codec/type-codes.ts'
import type { ClientState } from './client-state.ts'
import { readTransactionId } from './transactions.ts'

/** The others only extend the window. */
const VERDICTS: Readonly<Record<number, Verdict>> = {
  [ACKS.poison]: 'rejected',
  [ACKS.consumed]: 'consumed',
  [ACKS.individual]: 'consumed',
  [ACKS.unmatched]: 'consumed',
  // the queue expires it
  [ACKS.expired]: 'returned',
}

/** ActiveMQ cuts a cause at this length too. */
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
  if (kind < ACKS.delivered || kind > ACKS.expired) throw malformed(`an ack has the type ${kind}`)
  const isSingle = kind === ACKS.individual || (given === undefined && count === 1)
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

function verdictOf(kind: number, held: HeldMessages | undefined, tag: number): Verdict | undefined {
  // if the clock of the client is ahead, the message would return to it until it expires here too
  const isEarly = kind === ACKS.expired && (held?.returnCountOf(tag) ?? 0) >= JMS_RETURNS_MAX
  return isEarly ? 'rejected' : VERDICTS[kind]
}

/** As Java prints an exception. Only a poison ack has one, and only since version 7 of OpenWire. */
function readCause(reader: Reader): string | undefined {
  const cause = reader.at < reader.end ? throwable.read(reader) : undefined
  return cause && `${cause.name}: ${cause.text ?? ''}`.slice(0, CAUSE_LENGTH_MAX)
}

/** No message has the tag 0. */
function ownTag(tag: number | undefined, latest: number): number {
  return tag !== undefined && tag > 0 && tag <= latest ? tag : 0
}

/** If a client reorders its prefetched messages, a range can include some that the application has not got. @returns how many were held */
function settleRange(
  client: ClientState['client'],
  { count, first, held, last }: { held: HeldMessages; first: number; last: number; count: number },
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
