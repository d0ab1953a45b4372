import { Refusal } from '../../jms/model/refusal.ts'
import { D } from '../codec/descriptors.ts'
import { type Reader, undecodable } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import type { Writer } from '../codec/writer.ts'
import { Sections } from '../message/sections.ts'
import { readTransactionId } from './delivery-state.ts'
import { IncomingLink } from './incoming-link.ts'
import type { IncomingDelivery } from './receipts.ts'

const CAPABILITIES = ['amqp:local-transactions', 'amqp:multi-txns-per-ssn', 'amqp:multi-ssns-per-txn']

const TRANSACTIONS_MAX = 65_536

/** The link that declares and discharges transactions (§4.2). Closing it rolls back its open transactions. */
export class CoordinatorLink extends IncomingLink {
  readonly #ids = new Set<number>()

  protected prepare(): undefined {
    return undefined
  }

  protected writeTarget(writer: Writer): void {
    writer.list(D.coordinator).symbols(CAPABILITIES).end()
  }

  protected handleMessage(payload: Reader, receipt: IncomingDelivery): void {
    payload.at = new Sections(payload.buffer, payload.at, payload.end).bodyAt
    const request = payload.descriptor() === D.amqpValue ? payload.descriptor() : 0
    if (request !== D.declare && request !== D.discharge) throw undecodable('expected declare or discharge')
    const fields = payload.list()
    if (request === D.discharge) this.#discharge(readTransactionId(fields), fields.flag(), receipt)
    else if (fields.peek() === T.null) this.#declare(receipt)
    else
      throw new Refusal(
        'unsupported',
        'XA and other distributed transactions are not supported; use a local transaction',
      )
  }

  protected override release(): void {
    super.release()
    for (const id of this.#ids) this.#discharge(id, true, undefined)
  }

  #declare(receipt: IncomingDelivery): void {
    const { container } = this.channel
    if (container.transactions.size >= TRANSACTIONS_MAX)
      throw new Refusal('resource', `the connection has ${TRANSACTIONS_MAX} open transactions`)
    const id = ++container.lastTransactionId >>> 0
    container.transactions.set(id, this.client.begin(false))
    this.#ids.add(id)
    this.client.confirm(() => {
      this.disposition(receipt.id, receipt.id).list(D.declared).tag(id).end()
      this.wire.send()
    })
  }

  #discharge(id: number, isFailed: boolean, receipt: IncomingDelivery | undefined): void {
    const transaction = this.transactionOf(this.#ids.delete(id) ? id : -1)
    this.channel.container.transactions.delete(id)
    if (isFailed) {
      this.client.rollBack(transaction)
      this.client.confirm(receipt)
    } else this.client.commit(transaction, receipt)
  }
}
