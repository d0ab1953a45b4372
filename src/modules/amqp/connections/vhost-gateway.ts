import type { AccessControl } from '../../../access/access-control.ts'
import type { Connection, Logger } from '../../../base/host.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import type { Turn } from '../../../base/turn.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import type { PeerConnection } from '../../../transport/peer-connection.ts'
import type { PeerLink } from '../../../transport/peer-link.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { IgnoredRequestLog } from '../../contract/ignored.ts'
import { ProxiedClients, type RelayContext } from '../../contract/proxied-clients.ts'
import { type AmqpModel, amqpModel } from '../model/amqp-model.ts'

/** What all connections of a `VhostGateway` share. */
export interface VhostGatewayParts {
  readonly broker: Broker
  readonly amqp: AmqpModel
  readonly access: AccessControl
  readonly turn: Turn
  readonly log: Logger
  readonly ignored: IgnoredRequestLog
  readonly passed: ProxiedClients
  /** The approximate size of the largest recently delivered body. */
  largestBytes: number
}

interface VhostPeer extends PeerConnection {
  tick(): void
  abort(): void
}

/** Base class for the gateways of protocols whose clients use virtual hosts. */
export abstract class VhostGateway<Peer extends VhostPeer, Own extends object> implements Gateway {
  protected readonly parts: VhostGatewayParts & Own
  readonly #server: ConnectionServer<Peer>
  /** Functions that unregister the gateway's listeners from the broker. */
  readonly #unregisterCallbacks: (() => void)[]

  /** @param own the protocol-specific dependencies to share with all connections */
  constructor(
    context: RelayContext,
    own: Own,
    serve: (link: PeerLink, parts: VhostGatewayParts & Own) => Peer,
  ) {
    const { access, broker, budget, turn } = context
    const { host } = broker
    this.parts = {
      ...own,
      access,
      broker,
      turn,
      amqp: broker.feature(amqpModel),
      log: new RateLimitedLog(host.log, host.clock),
      ignored: new IgnoredRequestLog(host.log),
      passed: new ProxiedClients(context),
      largestBytes: 0,
    }
    this.#server = new ConnectionServer({
      // No idle timeout: heartbeats detect dead clients, and a client may turn them off.
      ...{ ...host, turn, budget, idleMsMax: Number.POSITIVE_INFINITY },
      serve: (link) => serve(link, this.parts),
      onClosed: () => host.trimMemory?.(),
    })
    this.#server.startIdleChecks()
    this.#unregisterCallbacks = [
      broker.queues.listen({ reset: () => this.endClients('the broker loads its queues again') }),
      broker.clients.addListSource(() => this.listed()),
    ]
  }

  /** Closes the connections that have opened a virtual host. */
  protected abstract endClients(reason: string): void

  protected abstract listed(): Iterable<ListedClient>

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  tick(): void {
    const parts: VhostGatewayParts = this.parts
    parts.passed.tick()
    parts.largestBytes -= parts.largestBytes >> 3
    for (const peer of this.peers) peer.tick()
  }

  async drain(): Promise<void> {
    await Promise.all([this.#server.close(), this.parts.passed.drain()])
    for (const stop of this.#unregisterCallbacks.splice(0)) stop()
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
