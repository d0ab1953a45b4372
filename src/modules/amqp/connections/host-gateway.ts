import type { AccessControl } from '../../../access/access-control.ts'
import type { Connection, Logger } from '../../../base/host.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import type { Turn } from '../../../base/turn.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import type { PeerConnection } from '../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { IgnoredLog } from '../../contract/ignored.ts'
import { PassedClients, type RelayContext } from '../../contract/passed-clients.ts'
import { type AmqpModel, amqpModel } from '../model/amqp-model.ts'

/** What the connections of each `HostGateway` share. */
export interface HostParts {
  readonly broker: Broker
  readonly amqp: AmqpModel
  readonly access: AccessControl
  readonly turn: Turn
  readonly log: Logger
  readonly ignored: IgnoredLog
  readonly passed: PassedClients
  /** About the largest body that was delivered lately. */
  largestBytes: number
}

interface HostPeer extends PeerConnection {
  tick(): void
  abort(): void
}

/** The connections of a protocol whose clients use virtual hosts. */
export abstract class HostGateway<Peer extends HostPeer, Own extends object> implements Gateway {
  protected readonly parts: HostParts & Own
  readonly #server: ConnectionServer<Peer>
  /** They end what the gateway has registered at the broker. */
  readonly #stops: (() => void)[]

  /** @param own the further parts of the protocol */
  constructor(context: RelayContext, own: Own, serve: (link: PeerLink, parts: HostParts & Own) => Peer) {
    const { access, broker, budget, turn } = context
    const { host } = broker
    this.parts = {
      ...own,
      access,
      broker,
      turn,
      amqp: broker.feature(amqpModel),
      log: new SparseLog(host.log, host.clock),
      ignored: new IgnoredLog(host.log),
      passed: new PassedClients(context),
      largestBytes: 0,
    }
    this.#server = new ConnectionServer({
      // heartbeats find dead clients, and a client may turn them off
      ...{ ...host, turn, budget, idleMsMax: Number.POSITIVE_INFINITY },
      serve: (link) => serve(link, this.parts),
      onClosed: () => host.trimMemory?.(),
    })
    this.#server.watch()
    this.#stops = [
      broker.queues.listen({ reset: () => this.endClients('the broker loads its queues again') }),
      broker.clients.list(() => this.listed()),
    ]
  }

  /** Closes the connections that have entered a virtual host. */
  protected abstract endClients(reason: string): void

  protected abstract listed(): Iterable<ListedClient>

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  tick(): void {
    const parts: HostParts = this.parts
    parts.passed.tick()
    parts.largestBytes -= parts.largestBytes >> 3
    for (const peer of this.peers) peer.tick()
  }

  async drain(): Promise<void> {
    await Promise.all([this.#server.close(), this.parts.passed.drain()])
    for (const stop of this.#stops.splice(0)) stop()
  }

  abort(): void {
    for (const peer of this.peers) peer.abort()
    this.parts.passed.abort()
    void this.drain()
  }

  protected get peers(): Iterable<Peer> {
    return this.#server.connections.values()
  }
}
