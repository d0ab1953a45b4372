import type { Transaction } from '../../jms/client/transaction.ts'
import type { Reader } from '../codec/reader.ts'
import type { Writer } from '../codec/writer.ts'
import { IncomingMessage } from '../message/incoming-message.ts'
import { writeTerminus } from './attach.ts'
import { Violation } from './conditions.ts'
import { IncomingLink } from './incoming-link.ts'
import type { Receipt } from './receipts.ts'

/** Takes messages for one destination or, without an address, for any. */
export class ProducerLink extends IncomingLink {
  #incoming = new IncomingMessage(undefined)

  protected prepare(): undefined {
    if (!this.terminus) throw new Violation('invalid-field', 'a sending link needs a target')
    const destination = this.resolve(this.terminus)
    if (!destination) return
    this.client.destinations.admitSend(destination)
    this.#incoming = new IncomingMessage(destination)
  }

  protected writeTarget(writer: Writer): void {
    writeTerminus(writer, this.terminus, false)
  }

  protected take(payload: Reader, receipt: Receipt, transaction: Transaction | undefined): void {
    const { client } = this
    try {
      client.send(
        this.#incoming.read(payload, client.parts.broker.host.clock.nowMs()),
        receipt,
        transaction,
        !receipt.isSettled,
      )
    } finally {
      this.#incoming.clear()
    }
  }
}
