import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal, UNROUTED } from '../../jms/model/refusal.ts'
import { D } from '../codec/descriptors.ts'
import type { Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import type { Writer } from '../codec/writer.ts'
import { HEAD_BYTES_MAX } from '../message/incoming-message.ts'
import { Violation, writeError } from './conditions.ts'
import { readState } from './delivery-state.ts'
import { Link } from './link.ts'
import { PartialMessage } from './partial-message.ts'
import type { Receipt } from './receipts.ts'

/** Renewed when half is used. A broker that cannot store stops reading. */
const CREDIT = 1000

/** A link on which the client sends. */
export abstract class IncomingLink extends Link {
  protected override deliveryCount: number = this.attach.deliveryCount | 0
  readonly #partial = new PartialMessage(
    this.channel.container.memory,
    this.client.parts.broker.settings.maxMessageSize + HEAD_BYTES_MAX,
  )
  /** Of the message whose last frame is missing. */
  #receipt: Receipt | undefined
  #messageFormat = 0

  /** An error rejects the message. */
  protected abstract take(payload: Reader, receipt: Receipt, transaction: Transaction | undefined): void

  protected abstract writeTarget(writer: Writer): void

  /** @param fields those after the handle */
  transfer(fields: Reader, payload: Reader): void {
    const id = fields.integer()
    const messageFormat = fields.skip().integer(0)
    const receipt = this.#receipt ?? this.#begin(id, messageFormat)
    if (fields.flag()) receipt.isSettled = true
    const hasMore = fields.flag()
    receipt.transactionId = readState(fields.skip()).transactionId ?? receipt.transactionId
    const isAborted = fields.skip().flag()
    if (id >= 0 && id !== receipt.id)
      throw new Violation('illegal-state', `the delivery ${receipt.id} is incomplete`)
    this.#receipt = hasMore && !isAborted ? receipt : undefined
    if (this.phase !== 'ended' && (hasMore || this.#partial.bytes > 0)) this.#partial.add(payload)
    if (this.#receipt) return
    if (!isAborted) this.#complete(receipt, payload)
    this.#partial.clear()
    this.deliveryCount = (this.deliveryCount + 1) | 0
    this.linkCredit--
    this.resume()
  }

  settle({ id, isSettled, transactionId }: Receipt, lastId: number, refusal: Refusal | undefined): void {
    if (isSettled) {
      if (refusal === UNROUTED) this.channel.container.note('presettled message without a route')
      // only the end of the link can report it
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

  /** The broker never drains, so the sender's count is its own. */
  flow(): void {
    this.resume()
  }

  resume(): void {
    if (this.linkCredit > CREDIT / 2 || this.phase !== 'open') return
    this.linkCredit = CREDIT
    this.sendFlow()
  }

  /** Begins one that settles. The state follows. */
  protected disposition(firstId: number, lastId: number): Writer {
    return this.channel.frame(D.disposition).flag(true).uint(firstId).uint(lastId).flag(true)
  }

  protected transactionOf(id: number): Transaction {
    const transaction = this.channel.container.transactions.get(id)
    if (!transaction)
      throw new Violation('transaction:unknown-id', 'the transaction is not declared, or has ended')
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

  #begin(id: number, messageFormat: number): Receipt {
    if (id < 0) throw new Violation('invalid-field', 'the first transfer of a message needs a delivery-id')
    this.#messageFormat = messageFormat
    return { link: this, id, isSettled: false, transactionId: undefined }
  }

  #complete(receipt: Receipt, payload: Reader): void {
    const { bytes, bytesMax } = this.#partial
    let transaction: Transaction | undefined
    try {
      if (receipt.transactionId !== undefined) transaction = this.transactionOf(receipt.transactionId)
      if (this.phase === 'ended') throw new Refusal('invalid', 'a message was sent on a closed link')
      if (bytes > bytesMax)
        throw new Violation(
          'link:message-size-exceeded',
          `a message has ${bytes} bytes, which exceeds maxMessageSize`,
        )
      if (this.#messageFormat !== 0)
        throw new Refusal('unsupported', `the message-format must be 0, got ${this.#messageFormat}`)
      this.take(bytes > 0 ? this.#partial.payload : payload, receipt, transaction)
    } catch (error) {
      const refusal = this.client.refusalOf(error)
      if (transaction) transaction.failure ??= refusal
      if (this.phase !== 'ended') this.client.refuse(receipt, refusal)
    }
  }
}
