import { QUEUE_RULES } from '../../../../base/release.ts'
import { lacksQueue } from '../../jms/client/sender.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal, UNROUTED } from '../../jms/model/refusal.ts'
import type { Address } from '../../model/jms-message/address.ts'
import { exchangeOf, keyOf } from '../../model/jms-message/destination.ts'
import { HostError, titleOf } from '../../model/types/vhost-error.ts'
import type { Reader } from '../codec/reader.ts'
import type { Writer } from '../codec/writer.ts'
import { IncomingMessage } from '../message/incoming-message.ts'
import { writeTerminus } from './attach.ts'
import { ConditionError } from './conditions.ts'
import { IncomingLink } from './incoming-link.ts'
import type { IncomingDelivery } from './receipts.ts'

/** A link that receives messages for one destination or, if it has no address, for any. */
export class ProducerLink extends IncomingLink {
  #incoming = new IncomingMessage(undefined, this)
  /** Set if the link's address is a RabbitMQ path, such as `/queues/NAME`. */
  #rabbitAddress: Address | undefined

  logIgnored(request: string): void {
    this.channel.container.logIgnored(request)
  }

  admitBytelessItems(): void {
    this.client.parts.broker.store.features.use(QUEUE_RULES)
  }

  verifyUserId(userId: string, isRabbitAddress: boolean): boolean {
    if (!this.checksUserId(isRabbitAddress)) {
      this.logIgnored('check of user-id on a broker without users')
      return false
    }
    try {
      this.client.permit.checkUserId(userId)
    } catch (error) {
      throw error instanceof HostError ? new Refusal('security', error.message) : error
    }
    return true
  }

  protected prepare(): undefined {
    if (!this.terminus) throw new ConditionError('invalid-field', 'a sending link needs a target')
    const destination = this.resolve(this.terminus)
    if (!destination) return
    if (destination.isRabbitAddress) this.#rabbitAddress = destination
    const missing = this.#missingTarget()
    if (missing) throw new ConditionError('not-found', `no ${missing}`)
    this.client.destinations.admitSend(destination)
    this.#incoming = new IncomingMessage(destination, this)
  }

  protected writeTarget(writer: Writer): void {
    writeTerminus(writer, this.terminus, false)
  }

  protected handleMessage(
    payload: Reader,
    receipt: IncomingDelivery,
    transaction: Transaction | undefined,
  ): void {
    const { client } = this
    const missing = this.#missingTarget()
    if (missing && !transaction) {
      client.refuse(receipt, UNROUTED)
      this.ended(new ConditionError('resource-deleted', `${missing} is deleted`))
      return
    }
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

  /** Names the queue or exchange in the link's RabbitMQ address, if it does not exist. */
  #missingTarget(): string | undefined {
    const address = this.#rabbitAddress
    if (!address) return undefined
    const { host } = this.client
    if (lacksQueue(this.client, address)) return titleOf('queue', keyOf(address), host.name)
    const exchange = exchangeOf(address)
    return host.exchanges.find(exchange) ? undefined : titleOf('exchange', exchange, host.name)
  }
}
