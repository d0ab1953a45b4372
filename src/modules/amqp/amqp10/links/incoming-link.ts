import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal, UNROUTED } from '../../jms/model/refusal.ts'
import { D } from '../codec/descriptors.ts'
import type { Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import type { Writer } from '../codec/writer.ts'
import { HEAD_BYTES_MAX } from '../message/incoming-message.ts'
import { ConditionError, writeError } from './conditions.ts'
import { readState } from './delivery-state.ts'
import { Link } from './link.ts'
import { PartialMessage } from './partial-message.ts'
import type { IncomingDelivery } from './receipts.ts'

/** The link credit granted to senders, renewed when half is used. It is not used for backpressure. */
const SENDER_LINK_CREDIT = 1000

/** A link on which the client sends. */
export abstract class IncomingLink extends Link {
  protected override deliveryCount: number = this.attach.deliveryCount | 0
  readonly #partial = new PartialMessage(
    this.channel.container.memory,
    this.client.parts.broker.settings.maxMessageSize + HEAD_BYTES_MAX,
  )
  /** The delivery that is still being received, if its last frame is missing. */
  #partialDelivery: IncomingDelivery | undefined
  #messageFormat = 0

  /** Handles a complete message. An error rejects it. */
  protected abstract handleMessage(
    payload: Reader,
    receipt: IncomingDelivery,
    transaction: Transaction | undefined,
  ): void

  protected abstract writeTarget(writer: Writer): void

  /** Handles a `transfer` frame. @param fields the fields after the handle */
  transfer(fields: Reader, payload: Reader): void {
    const id = fields.integer()
    const messageFormat = fields.skip().integer(0)
    const receipt = this.#partialDelivery ?? this.#begin(id, messageFormat)
    if (fields.flag()) receipt.isSettled = true
    const hasMore = fields.flag()
    receipt.transactionId = readState(fields.skip()).transactionId ?? receipt.transactionId
    const isAborted = fields.skip().flag()
    if (id >= 0 && id !== receipt.id)
      throw new ConditionError('illegal-state', `the delivery ${receipt.id} is incomplete`)
    this.#partialDelivery = hasMore && !isAborted ? receipt : undefined
    if (this.phase !== 'ended' && (hasMore || this.#partial.bytes > 0)) this.#partial.add(payload)
    if (this.#partialDelivery) return
    if (!isAborted) this.#complete(receipt, payload)
    this.#partial.clear()
    this.deliveryCount = (this.deliveryCount + 1) | 0
    this.linkCredit--
    this.resume()
  }

  settle(
    { id, isSettled, transactionId }: IncomingDelivery,
    lastId: number,
    refusal: Refusal | undefined,
  ): void {
    if (isSettled) {
      if (refusal === UNROUTED) this.channel.container.logIgnored('presettled message without a route')
      // A pre-settled message gets no disposition, so only closing the link can report the error.
      else if (refusal && transactionId === undefined) this.ended(refusal)
      return
    }
    const writer = this.disposition(id, lastId)
    const isTransacted = transactionId !== undefined && transactionId >= 0
    if (isTransacted) writer.list(D.transactionalState).tag(transactionId)
    if (refusal === UNROUTED) writer.list(D.released).end()
    else writeError(writer.list(refusal ? D.rejected : D.accepted), refusal).end()
    if (isTransacted) writer.end()
    this.wire.send()
  }

  /** Ignores a sender's `flow` frame: it changes nothing, because the broker never asks a sender to drain. */
  flow(): void {
    this.resume()
  }

  resume(): void {
    if (this.linkCredit > SENDER_LINK_CREDIT / 2 || this.phase !== 'open') return
    this.linkCredit = SENDER_LINK_CREDIT
    this.sendFlow()
  }

  /** Begins a `disposition` frame that settles a range of deliveries. The caller writes the state. */
  protected disposition(firstId: number, lastId: number): Writer {
    return this.channel.frame(D.disposition).flag(true).uint(firstId).uint(lastId).flag(true)
  }

  protected transactionOf(id: number): Transaction {
    const transaction = this.channel.container.transactions.get(id)
    if (!transaction)
      throw new ConditionError('transaction:unknown-id', 'the transaction is not declared, or has ended')
    return transaction
  }

  protected describe(writer: Writer, isRefused: boolean): void {
    writer.int8(T.ubyte, 0).encoded(this.attach.remote)
    if (isRefused) writer.null()
    else this.writeTarget(writer)
    writer.null(3).int64(T.ulong, this.#partial.bytesMax)
  }

  protected release(): void {
    this.#partial.clear()
  }

  #begin(id: number, messageFormat: number): IncomingDelivery {
    if (id < 0)
      throw new ConditionError('invalid-field', 'the first transfer of a message needs a delivery-id')
    this.#messageFormat = messageFormat
    return { link: this, id, isSettled: false, transactionId: undefined }
  }

  #complete(receipt: IncomingDelivery, payload: Reader): void {
    const { bytes, bytesMax } = this.#partial
    let transaction: Transaction | undefined
    try {
      if (receipt.transactionId !== undefined) transaction = this.transactionOf(receipt.transactionId)
      if (this.phase === 'ended') throw new Refusal('invalid', 'a message was sent on a closed link')
      if (bytes > bytesMax)
        throw new ConditionError(
          'link:message-size-exceeded',
          `a message has ${bytes} bytes, which exceeds maxMessageSize`,
        )
      if (this.#messageFormat !== 0)
        throw new Refusal('unsupported', `the message-format must be 0, got ${this.#messageFormat}`)
      this.handleMessage(bytes > 0 ? this.#partial.payload : payload, receipt, transaction)
    } catch (error) {
      const refusal = this.client.refusalOf(error)
      if (transaction) transaction.failure ??= refusal
      if (this.phase !== 'ended') this.client.refuse(receipt, refusal)
    }
  }
}
