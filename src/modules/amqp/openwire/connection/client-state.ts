import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Consumer } from './consumer.ts'
import { DeliveryIds } from './delivery-ids.ts'
import { Dispatcher } from './dispatcher.ts'
import { Producers } from './producers.ts'
import type { Replies, Token } from './replies.ts'
import { type Scope, SessionTable } from './session-table.ts'
import { Transactions } from './transactions.ts'

/** What a connection has between its login and its logout. */
export class ClientState {
  readonly client: JmsClient<Token>
  readonly replies: Replies
  readonly ids: DeliveryIds
  readonly dispatcher: Dispatcher
  readonly transactions: Transactions
  readonly producers: Producers
  readonly consumers: SessionTable<Consumer>
  /** Each function ends the advisories for one consumer. */
  readonly advisories: SessionTable<() => void>

  constructor(client: JmsClient<Token>, replies: Replies, hasFailover: boolean) {
    this.client = client
    this.replies = replies
    this.ids = new DeliveryIds(client.parts.random)
    this.dispatcher = new Dispatcher(replies, this.ids, client.parts.amqp.hosts.formats, hasFailover)
    this.transactions = new Transactions(client)
    this.producers = new Producers(client, replies, this.transactions, hasFailover)
    this.consumers = new SessionTable(client.peer)
    this.advisories = new SessionTable(client.peer)
  }

  /** @param last see `Seen`. Undefined if it is not known */
  closeConsumers(scope: Scope, last?: number): void {
    for (const stop of this.advisories.remove(scope)) stop()
    const consumers = this.consumers.remove(scope)
    // an id from before a failover says nothing about the messages of this connection
    const isOfConsumer = consumers.length === 1 && (last ?? 0) <= this.client.dispatch.tag
    for (const consumer of consumers) consumer.close(last === undefined ? undefined : { last, isOfConsumer })
  }

  end(): void {
    this.closeConsumers({})
  }
}
