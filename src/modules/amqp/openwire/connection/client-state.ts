import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Consumer } from './consumer.ts'
import { DeliveryIds } from './delivery-ids.ts'
import { Dispatcher } from './dispatcher.ts'
import { Producers } from './producers.ts'
import type { Replies, ReplyToken } from './replies.ts'
import { type Scope, SessionTable } from './session-table.ts'
import { Transactions } from './transactions.ts'

/** The state of an OpenWire connection between login and logout. */
export class ClientState {
  readonly client: JmsClient<ReplyToken>
  readonly replies: Replies
  readonly ids: DeliveryIds
  readonly dispatcher: Dispatcher
  readonly transactions: Transactions
  readonly producers: Producers
  readonly consumers: SessionTable<Consumer>
  /** For each advisory consumer, the function that stops its advisories. */
  readonly advisories: SessionTable<() => void>

  constructor(client: JmsClient<ReplyToken>, replies: Replies, hasFailover: boolean) {
    this.client = client
    this.replies = replies
    this.ids = new DeliveryIds(client.parts.random)
    this.dispatcher = new Dispatcher(replies, this.ids, client.parts.amqp.vhosts.formats, hasFailover)
    this.transactions = new Transactions(client)
    this.producers = new Producers(client, replies, this.transactions, hasFailover)
    this.consumers = new SessionTable(client.peer)
    this.advisories = new SessionTable(client.peer)
  }

  /** Closes consumers. @param last the last tag that the application has seen, if known */
  closeConsumers(scope: Scope, last?: number): void {
    for (const stop of this.advisories.remove(scope)) stop()
    const consumers = this.consumers.remove(scope)
    // Ignore a tag above the latest one here, because it comes from the connection before a failover.
    const isOfConsumer = consumers.length === 1 && (last ?? 0) <= this.client.dispatch.tag
    for (const consumer of consumers) consumer.close(last === undefined ? undefined : { last, isOfConsumer })
  }

  end(): void {
    this.closeConsumers({})
  }
}
