import { nameOfLoginKey } from '../../../auth/identity.ts'
import type { DestinationSource, WithQueue } from '../../../broker/admin/reports/destinations.ts'
import { type Destination, RECENT_TROUBLE_MS, type Trouble } from '../../../protocol/model/destinations.ts'
import { LISTED_DEVICES_MAX, type ListedClient } from '../../../protocol/model/listed-client.ts'
import type { ConnectedClient } from './connected-client.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import type { Subscriber } from './state/session.ts'

/** From this many takeovers in a row, two devices probably share a client id. Fewer come from lost connections. */
const TAKEOVERS_MIN = 5

/** Client ids are cut to this length in the client list, which must fit into one frame. */
const SHOWN_LENGTH_MAX = 255

/** The sessions and shared subscriptions of MQTT clients, for the tools. */
export class SessionDestinations implements DestinationSource {
  readonly #parts: DeliveryParts
  readonly #clients: ReadonlyMap<string, ConnectedClient>

  constructor(parts: DeliveryParts, clients: ReadonlyMap<string, ConnectedClient>) {
    this.#parts = parts
    this.#clients = clients
  }

  counts(): ReturnType<DestinationSource['counts']> {
    const { received, sent } = this.#parts.totals
    return { inCount: received, outCount: sent }
  }

  *all(): Iterable<WithQueue<Destination>> {
    const { engine, table } = this.#parts
    const { nowMs } = engine
    for (const session of table.all()) {
      const client = session.outlet && this.#clients.get(session.name)
      yield this.#destinationOf('session', session, client ? 1 : 0, client?.stalledMs(nowMs))
    }
    for (const share of table.filters.shares.values()) {
      let connected = 0
      for (const { owner } of share.members) if (owner.outlet) connected++
      yield this.#destinationOf('share', share, connected, undefined)
    }
  }

  *troubles(stuckMs: number): Iterable<WithQueue<Trouble> | undefined> {
    const { backlogs, engine } = this.#parts
    const { nowMs } = engine
    for (const client of this.#clients.values()) {
      const { clientId: name, inFlight, link, session, takeovers } = client
      const [at, stalledMs] = [{ kind: 'session', name } as const, client.stalledMs(nowMs)]
      if (stalledMs > 0 && stalledMs >= stuckMs)
        yield {
          ...{ kind: 'stuckSession', at, client: name, addresses: [link.facts().address] },
          ...{ count: inFlight, sinceMs: stalledMs },
          ...{ backlog: Math.max(backlogs.countOf(session), inFlight), queue: session.queue },
        }
      yield takeovers && takeovers.count >= TAKEOVERS_MIN && nowMs - takeovers.lastMs < RECENT_TROUBLE_MS
        ? {
            ...{ kind: 'takeovers', at, client: name, addresses: [takeovers.address, link.facts().address] },
            ...{ count: takeovers.count, sinceMs: Math.max(nowMs - takeovers.lastMs, 0) },
          }
        : undefined
    }
  }

  /** Lists the first connected clients. One without subscriptions counts as a producer. */
  *listed(): Iterable<ListedClient> {
    let count = 0
    for (const { clientId, link, session, user } of this.#clients.values()) {
      if (count++ === LISTED_DEVICES_MAX) return
      const { address, protocol } = link.facts()
      const name = clientId.slice(0, SHOWN_LENGTH_MAX)
      yield {
        ...{ client: name, kind: session.isSubscribed ? 'consumer' : 'producer', group: '', address },
        ...{
          language: 'OTHER',
          library: protocol,
          version: undefined,
          protocol: 'mqtt',
          heartbeatMs: undefined,
        },
        ...{
          user: nameOfLoginKey(user),
          session: name,
          uses: name === clientId ? [{ kind: 'session', name }] : [],
        },
      }
    }
  }

  #destinationOf(
    kind: 'session' | 'share',
    owner: Subscriber,
    consumers: number,
    stalledMs: number | undefined,
  ): WithQueue<Destination> {
    const backlog = this.#parts.backlogs.countOf(owner)
    const { name, queue } = owner
    return { kind, name, backlog, bytes: queue?.listAt(0).bytes ?? 0, consumers, stalledMs, queue }
  }
}
