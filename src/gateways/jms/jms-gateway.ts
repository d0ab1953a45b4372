import type { Connection } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import type { ListedClient } from '../../protocol/model/listed-client.ts'
import { ConnectionServer } from '../../transport/connection-server.ts'
import type { PeerLink } from '../../transport/peer-link.ts'
import type { Gateway } from '../contract/gateway.ts'
import { PassedClients, type RelayContext } from '../contract/passed-clients.ts'
import type { JmsConnection } from './jms-connection.ts'
import type { JmsParts } from './model/parts.ts'

/** Serves the clients of OpenWire, AMQP 1.0 or STOMP. */
export class JmsGateway<Token> implements Gateway {
  readonly #parts: JmsParts
  readonly #server: ConnectionServer<JmsConnection<Token>>
  /** They end what the gateway has registered at the broker. */
  readonly #stops: (() => void)[]

  constructor(
    context: RelayContext,
    { accounts, settings }: Pick<JmsParts, 'accounts' | 'settings'>,
    serve: (link: PeerLink, parts: JmsParts) => JmsConnection<Token>,
  ) {
    const { access, broker, budget, turn } = context
    const { host } = broker
    this.#parts = {
      ...{ access, accounts, broker, settings, turn },
      random: host.random,
      log: new SparseLog(host.log, host.clock),
      passed: new PassedClients(context),
      largestBytes: 0,
    }
    this.#server = new ConnectionServer({
      // heartbeats find dead clients, and a client may turn them off
      ...{ ...host, turn, budget, idleMsMax: Number.POSITIVE_INFINITY },
      serve: (link) => serve(link, this.#parts),
      onClosed: () => host.trimMemory?.(),
    })
    this.#server.watch()
    this.#stops = [
      broker.queues.listen({ reset: () => this.#reset() }),
      broker.clients.list(() => this.#listed()),
    ]
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  tick(): void {
    this.#parts.passed.tick()
    this.#parts.largestBytes -= this.#parts.largestBytes >> 3
    for (const connection of this.#server.connections.values()) connection.tick()
  }

  async drain(): Promise<void> {
    await Promise.all([this.#server.close(), this.#parts.passed.drain()])
    for (const stop of this.#stops.splice(0)) stop()
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.abort()
    this.#parts.passed.abort()
    void this.drain()
  }

  #reset(): void {
    for (const { client } of this.#server.connections.values())
      client?.force('the broker loads its queues again')
  }

  *#listed(): Iterable<ListedClient> {
    for (const { client } of this.#server.connections.values()) if (client) yield* client.listed()
  }
}
