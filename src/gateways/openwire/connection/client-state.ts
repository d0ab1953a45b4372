import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Seen } from '../../jms/model/requests.ts'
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
    this.dispatcher = new Dispatcher(replies, this.ids, client.parts.broker.hosts.formats, hasFailover)
    this.transactions = new Transactions(client)
    this.producers = new Producers(client, replies, this.transactions, hasFailover)
    this.consumers = new SessionTable(client.peer)
    this.advisories = new SessionTable(client.peer)
  }

  closeConsumers(scope: Scope, seen?: Seen): void {
    for (const stop of this.advisories.remove(scope)) stop()
    for (const consumer of this.consumers.remove(scope)) consumer.close(seen)
  }

  end(): void {
    this.closeConsumers({})
  }
}
