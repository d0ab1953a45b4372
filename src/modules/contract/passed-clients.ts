import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection } from '../../base/host.ts'
import { waitUntil } from '../../base/wait-until.ts'
import type { GroupLink } from '../../cluster/client-relay.ts'
import { HeldConnection } from '../../transport/held-connection.ts'
import type { GatewayContext } from './gateway.ts'
import { Pipes } from './pipes.ts'

/** A new leader gets its relay a moment after its gateways. */
const RELAY_MS_MAX = 2000

/** A client must send its first byte within this time, which shows whether it uses TLS. */
const SILENT_MS_MAX = 10_000

export interface RelayContext extends Omit<GatewayContext, 'cluster'> {
  readonly cluster?: Pick<GatewayContext['cluster'], 'relay'>
}

/**
 * Opens a connection on which the gateway of the same protocol at another group serves a client.
 * @throws MqError busy
 */
export async function linkTo(
  { access, broker, cluster }: Pick<RelayContext, 'access' | 'broker' | 'cluster'>,
  group: string,
  { isFromGroup, local, remote, tls }: Pick<Connection, 'isFromGroup' | 'local' | 'remote' | 'tls'>,
): Promise<GroupLink> {
  // two copies of the catalogue can differ for a moment, so a client is passed on only once
  if (isFromGroup) throw new MqError('busy', `the virtual host is on broker group ${group} now; try again`)
  await waitUntil(broker.host.clock, () => cluster?.relay !== undefined, RELAY_MS_MAX)
  if (!cluster?.relay) throw new MqError('busy', `only a leader passes clients on to broker group ${group}`)
  return cluster.relay.connect(group, { local, remote, tls, protocol: access.protocol })
}

/** The clients of a gateway whose virtual hosts are on other groups. The gateway passes on `tick`, `drain` and `abort`. */
export class PassedClients {
  readonly #context: RelayContext
  readonly #pipes: Pipes<GroupLink>
  /** Clients that have sent nothing, with the time of their arrival. */
  readonly #silent = new Map<Connection, number>()

  constructor(context: RelayContext) {
    this.#context = context
    this.#pipes = new Pipes({ ...context, host: context.broker.host })
  }

  /**
   * Passes on a client whose handshake has named its virtual host.
   * @param release returns `PeerConnection.release`, or undefined if the client has left
   * @throws MqError busy. The gateway still has the client then, and can tell it the reason
   */
  async passOpened(group: string, socket: Connection, release: () => Connection | undefined): Promise<void> {
    const link = await linkTo(this.#context, group, socket)
    const client = release()
    if (client && this.#pipes.admit(client)) this.#pipe(client, link)
    else discard(link)
  }

  /** Passes on a connection that has not been started. */
  passUnread(group: string, socket: Connection): void {
    if (!this.#pipes.admit(socket)) return
    const { clock } = this.#context.broker.host
    const client = new HeldConnection(socket, clock)
    const fail = (error: unknown): void => {
      this.#pipes.log.warn({ peer: client.remote, reason: messageOf(error) }, 'could not pass a client on')
      this.#pipes.closeSoon(client)
    }
    this.#silent.set(client, clock.monoMs())
    client.whenTlsKnown(() => {
      if (this.#silent.delete(client))
        linkTo(this.#context, group, client).then((link) => this.#pipe(client, link), fail)
    })
  }

  tick(): void {
    this.#pipes.endWhere(({ isOutdated }) => isOutdated)
    this.#dropSilent(this.#context.broker.host.clock.monoMs() - SILENT_MS_MAX)
  }

  drain(): Promise<void> {
    this.#dropSilent(Number.POSITIVE_INFINITY)
    if (!this.#pipes.isClosed) for (const link of this.#pipes.open.values()) link.drain()
    return this.#pipes.close(({ isOutdated }) => !isOutdated)
  }

  /** `drain` must follow. */
  abort(): void {
    void this.#pipes.close(() => false)
  }

  #pipe(client: Connection, link: GroupLink): void {
    if (this.#pipes.isClosed) {
      discard(link)
      this.#pipes.closeSoon(client)
    } else {
      this.#pipes.add(client, link.connection, link, link.release)
      client.onRelayStop?.(link.drain)
    }
  }

  #dropSilent(beforeMs: number): void {
    for (const [client, sinceMs] of this.#silent)
      if (sinceMs < beforeMs && this.#silent.delete(client)) this.#pipes.closeSoon(client)
  }
}

export function discard(link: GroupLink): void {
  link.connection.destroy()
  link.release()
}
