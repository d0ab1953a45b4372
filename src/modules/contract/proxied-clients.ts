import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { GroupLink } from '../../cluster/client-relay.ts'
import { HeldConnection } from '../../transport/held-connection.ts'
import type { GatewayContext } from './gateway.ts'
import { ProxyPipes } from './pipes.ts'

/** Time to wait for the relay to other broker groups, which a new leader gets just after its gateways. */
const RELAY_WAIT_MS_MAX = 2000

/** A client must send its first byte within this time, which shows whether it uses TLS. */
const FIRST_BYTE_MS_MAX = 10_000

export interface RelayContext extends Omit<GatewayContext, 'cluster'> {
  readonly cluster?: Pick<GatewayContext['cluster'], 'relay'>
}

/**
 * Opens a link on which another broker group's gateway for the same protocol serves a client.
 * @throws MqError busy
 */
export async function linkToGroup(
  { access, broker, cluster }: Pick<RelayContext, 'access' | 'broker' | 'cluster'>,
  group: string,
  { isFromGroup, local, remote, tls }: Pick<Connection, 'isFromGroup' | 'local' | 'remote' | 'tls'>,
): Promise<GroupLink> {
  // Two catalogue copies can differ briefly. Forward a client only once, to avoid loops.
  if (isFromGroup) throw new MqError('busy', `the virtual host is on broker group ${group} now; try again`)
  await waitUntil(broker.host.clock, () => cluster?.relay !== undefined, RELAY_WAIT_MS_MAX)
  if (!cluster?.relay) throw new MqError('busy', `only a leader passes clients on to broker group ${group}`)
  return cluster.relay.connect(group, { local, remote, tls, protocol: access.protocol })
}

/** Proxies clients whose virtual host is on another broker group. The gateway calls `tick`, `drain` and `abort`. */
export class ProxiedClients {
  readonly #context: RelayContext
  readonly #pipes: ProxyPipes<GroupLink>
  /** Clients that have sent no bytes yet, with their arrival time. */
  readonly #silentClients = new Map<Connection, number>()

  constructor(context: RelayContext) {
    this.#context = context
    this.#pipes = new ProxyPipes({ ...context, host: context.broker.host })
  }

  /**
   * Proxies a client whose handshake has named its virtual host.
   * @param release returns `PeerConnection.release`, or undefined if the client has left
   * @throws MqError busy. The gateway then still owns the client, and can send it the reason
   */
  async proxyAfterHandshake(
    group: string,
    socket: Connection,
    release: () => Connection | undefined,
  ): Promise<void> {
    const link = await linkToGroup(this.#context, group, socket)
    const client = release()
    if (client && this.#pipes.admit(client)) this.#pipe(client, link)
    else discardLink(link)
  }

  /** Proxies a connection from which nothing has been read yet. */
  proxyUnread(group: string, socket: Connection): void {
    if (!this.#pipes.admit(socket)) return
    const { clock } = this.#context.broker.host
    const client = new HeldConnection(socket, clock)
    const fail = (error: unknown): void => {
      this.#pipes.log.warn({ peer: client.remote, reason: messageOf(error) }, 'could not pass a client on')
      this.#pipes.closeSoon(client)
    }
    this.#silentClients.set(client, clock.monoMs())
    client.whenTlsKnown(() => {
      if (this.#silentClients.delete(client))
        linkToGroup(this.#context, group, client).then((link) => this.#pipe(client, link), fail)
    })
  }

  tick(): void {
    this.#pipes.endWhere(({ isOutdated }) => isOutdated)
    this.#dropSilent(this.#context.broker.host.clock.monoMs() - FIRST_BYTE_MS_MAX)
  }

  drain(): Promise<void> {
    this.#dropSilent(Number.POSITIVE_INFINITY)
    if (!this.#pipes.isClosed) for (const link of this.#pipes.open.values()) link.drain()
    return this.#pipes.close(({ isOutdated }) => !isOutdated)
  }

  /** Closes all proxied connections at once. The caller must call `drain` afterwards. */
  abort(): void {
    void this.#pipes.close(() => false)
  }

  #pipe(client: Connection, link: GroupLink): void {
    if (this.#pipes.isClosed) {
      discardLink(link)
      this.#pipes.closeSoon(client)
    } else {
      this.#pipes.add(client, link.connection, link, link.release)
      client.onRelayStop?.(link.drain)
    }
  }

  #dropSilent(beforeMs: number): void {
    for (const [client, sinceMs] of this.#silentClients)
      if (sinceMs < beforeMs && this.#silentClients.delete(client)) this.#pipes.closeSoon(client)
  }
}

export function discardLink(link: GroupLink): void {
  link.connection.destroy()
  link.release()
}
