import type { Connection } from '../../base/host.ts'
import { SparseLog } from '../../base/sparse-log.ts'
import { ConnectionServer } from '../../transport/connection-server.ts'
import type { Gateway } from '../contract/gateway.ts'
import { PassedClients, type RelayContext } from '../contract/passed-clients.ts'
import type { AmqpParts } from './channel/session.ts'
import { AmqpError } from './codec/amqp-error.ts'
import { AmqpConnection } from './connection/amqp-connection.ts'
import { LazyGateway } from './connection/lazy-gateway.ts'
import type { OpenSession } from './connection/open-session.ts'
import { HeadScan } from './format/head-scan.ts'
import { listedClients } from './listed-clients.ts'

/** Serves the AMQP clients of a broker. */
export class AmqpGateway implements Gateway {
  readonly #parts: AmqpParts
  readonly #server: ConnectionServer<AmqpConnection>
  readonly #amqp10: LazyGateway
  /** They end what the gateway has registered at the broker. */
  readonly #stops: (() => void)[]

  constructor(
    context: RelayContext,
    { accounts, settings }: Pick<AmqpParts, 'accounts' | 'settings'>,
    loadAmqp10: () => Promise<() => Gateway>,
  ) {
    const { access, broker, budget, turn } = context
    const { host } = broker
    const random = host.random.fork('amqp')
    this.#parts = {
      ...{ access, accounts, broker, budget, random, settings, turn },
      log: new SparseLog(host.log, host.clock),
      passed: new PassedClients(context),
      scan: new HeadScan(),
      ticks: 0,
      largestBytes: 0,
    }
    this.#amqp10 = new LazyGateway(loadAmqp10)
    this.#server = new ConnectionServer({
      // heartbeats find dead clients, and a client may turn them off
      ...{ ...host, turn, budget, idleMsMax: Number.POSITIVE_INFINITY },
      serve: (link) => new AmqpConnection(link, this.#parts, this.#amqp10),
      onClosed: () => host.trimMemory?.(),
    })
    this.#server.watch()
    this.#stops = [
      broker.queues.listen({ reset: () => this.#reset() }),
      broker.clients.list(() => listedClients(this.#sessions())),
    ]
  }

  get connectionCount(): number {
    return this.#server.connections.size + (this.#amqp10.running?.connectionCount ?? 0)
  }

  sumOf(figure: (session: OpenSession) => number): number {
    let sum = 0
    for (const session of this.#sessions()) sum += figure(session)
    return sum
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  tick(): void {
    this.#amqp10.running?.tick?.()
    this.#parts.ticks++
    this.#parts.passed.tick()
    this.#parts.largestBytes -= this.#parts.largestBytes >> 3
    for (const connection of this.#server.connections.values()) connection.tick()
  }

  async drain(): Promise<void> {
    await Promise.all([this.#server.close(), this.#parts.passed.drain(), this.#amqp10.drain()])
    for (const stop of this.#stops.splice(0)) stop()
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.abort()
    this.#parts.passed.abort()
    this.#amqp10.running?.abort()
    void this.drain()
  }

  #reset(): void {
    const error = new AmqpError('CONNECTION_FORCED', 'the broker loads its queues again')
    for (const connection of this.#server.connections.values())
      if (connection.session) connection.fail(error, 0, 'abandon')
  }

  *#sessions(): Iterable<OpenSession> {
    for (const { session } of this.#server.connections.values()) if (session) yield session
  }
}
