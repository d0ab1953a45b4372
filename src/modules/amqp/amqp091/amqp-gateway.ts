import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import type { Gateway } from '../../contract/gateway.ts'
import type { RelayContext } from '../../contract/proxied-clients.ts'
import { VhostGateway, type VhostGatewayParts } from '../connections/vhost-gateway.ts'
import type { AmqpParts } from './channel/session.ts'
import { AmqpError } from './codec/amqp-error.ts'
import { AmqpConnection } from './connection/amqp-connection.ts'
import { LazyGateway } from './connection/lazy-gateway.ts'
import type { OpenSession } from './connection/open-session.ts'
import { HeadScan } from './format/head-scan.ts'
import { listedClients } from './listed-clients.ts'

/** Serves the AMQP clients of a broker. */
export class AmqpGateway extends VhostGateway<AmqpConnection, Omit<AmqpParts, keyof VhostGatewayParts>> {
  readonly #amqp10: LazyGateway

  constructor(
    context: RelayContext,
    { accounts, settings }: Pick<AmqpParts, 'accounts' | 'settings'>,
    loadAmqp10: () => Promise<() => Gateway>,
  ) {
    const { broker, budget } = context
    const [amqp10, random] = [new LazyGateway(loadAmqp10), broker.host.random.fork('amqp')]
    super(
      context,
      { accounts, budget, random, settings, scan: new HeadScan(), ticks: 0 },
      (link, parts) => new AmqpConnection(link, parts, amqp10),
    )
    this.#amqp10 = amqp10
  }

  override get connectionCount(): number {
    return super.connectionCount + (this.#amqp10.running?.connectionCount ?? 0)
  }

  sumOf(figure: (session: OpenSession) => number): number {
    let sum = 0
    for (const session of this.#sessions()) sum += figure(session)
    return sum
  }

  override tick(): void {
    this.#amqp10.running?.tick?.()
    this.parts.ticks++
    super.tick()
  }

  override async drain(): Promise<void> {
    await Promise.all([super.drain(), this.#amqp10.drain()])
  }

  override abort(): void {
    this.#amqp10.running?.abort()
    super.abort()
  }

  protected endClients(reason: string): void {
    const error = new AmqpError('CONNECTION_FORCED', reason)
    for (const connection of this.peers) if (connection.session) connection.fail(error, 0, 'abandon')
  }

  protected listed(): Iterable<ListedClient> {
    return listedClients(this.#sessions())
  }

  *#sessions(): Iterable<OpenSession> {
    for (const { session } of this.peers) if (session) yield session
  }
}
