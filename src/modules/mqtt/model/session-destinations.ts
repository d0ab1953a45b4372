import { nameOfLoginKey } from '../../../auth/identity.ts'
import type { DestinationSource, Tally, WithQueue } from '../../../broker/admin/reports/destinations.ts'
import { type Destination, RECENT_TROUBLE_MS, type Trouble } from '../../../protocol/model/destinations.ts'
import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import type { ConnectedClient } from './connected-client.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import type { Share, Subscriber } from './state/session.ts'

/** From this many takeovers in a row, two devices probably share a client id. Fewer come from lost connections. */
const TAKEOVERS_MIN = 5

/** Client ids are cut to this length in the client list, which must fit into one frame. */
const SHOWN_LENGTH_MAX = 255

/** Adding up this many sessions costs as much as one step of a report. */
const TALLIED_PER_STEP = 16

/** The sessions and shared subscriptions of MQTT clients, for the tools. */
export class SessionDestinations implements DestinationSource {
  readonly #parts: DeliveryParts
  readonly #clients: ReadonlyMap<string, ConnectedClient>

  constructor(parts: DeliveryParts, clients: ReadonlyMap<string, ConnectedClient>) {
    this.#parts = parts
    this.#clients = clients
  }

  get clientCount(): number {
    return this.#clients.size
  }

  counts(): ReturnType<DestinationSource['counts']> {
    const { received, sent } = this.#parts.totals
    return { inCount: received, outCount: sent }
  }

  *all(tally?: Tally): Iterable<WithQueue<Destination> | undefined> {
    const { backlogs, table } = this.#parts
    let talliedCount = 0
    for (const session of table.all()) {
      const client = session.outlet && this.#clients.get(session.name)
      const isIdle = !client?.inRate?.perSecond && !client?.outRate?.perSecond
      if (!isIdle || !tally?.(backlogs.countOf(session), bytesOf(session)))
        yield this.#destinationOf('session', session, client ? 1 : 0, client)
      else if (++talliedCount % TALLIED_PER_STEP === 0) yield
    }
    for (const share of table.filters.shares.values())
      yield this.#destinationOf('share', share, connectedCountOf(share), undefined)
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

  /** Lists the connected clients, the one with the id `sought` first. */
  *listed(sought: string): Iterable<ListedClient> {
    const first = this.#clients.get(sought)
    if (first) yield listedClientOf(first)
    for (const client of this.#clients.values()) if (client !== first) yield listedClientOf(client)
  }

  #destinationOf(
    kind: 'session' | 'share',
    owner: Subscriber,
    consumers: number,
    client: ConnectedClient | undefined,
  ): WithQueue<Destination> {
    const backlog = this.#parts.backlogs.countOf(owner)
    const { name, queue } = owner
    return {
      kind,
      name,
      backlog,
      bytes: bytesOf(owner),
      consumers,
      inPerSecond: kind === 'session' ? (client?.inRate?.perSecond ?? 0) : undefined,
      outPerSecond: kind === 'session' ? (client?.outRate?.perSecond ?? 0) : undefined,
      stalledMs: client?.stalledMs(this.#parts.engine.nowMs),
      queue,
    }
  }
}

function connectedCountOf({ members }: Share): number {
  let count = 0
  for (const { owner } of members) if (owner.outlet) count++
  return count
}

function bytesOf({ queue }: Subscriber): number {
  return queue?.listAt(0).bytes ?? 0
}

/** A client without subscriptions counts as a producer. */
function listedClientOf({ clientId, link, session, user }: ConnectedClient): ListedClient {
  const { address, protocol } = link.facts()
  const name = clientId.slice(0, SHOWN_LENGTH_MAX)
  return {
    client: name,
    kind: session.isSubscribed ? 'consumer' : 'producer',
    group: '',
    address,
    language: 'OTHER',
    library: protocol,
    version: undefined,
    protocol: 'mqtt',
    heartbeatMs: undefined,
    user: nameOfLoginKey(user),
    session: clientId,
    uses: name === clientId ? [{ kind: 'session', name }] : [],
  }
}
