import { USERS } from '../../protocol/catalogue/access-kinds.ts'
import { DISPUTES, disputeKey } from '../../protocol/catalogue/disputes.ts'
import type { CatalogueOverview, FollowerState } from '../../protocol/catalogue/overview.ts'
import { type BrokerAddress, type BrokerChoice, isMaster } from '../cluster/cluster.ts'
import { CatalogueReader } from '../topology/catalogue/catalogue-reader.ts'
import type { VerbContext } from '../verb.ts'

/** The brokers that share one catalogue, from which they get changes to users, policies, quotas and devices. */
export class JoinedServers {
  /** The one master that gets the request for the whole catalogue. Its `brokerName` lists all running groups. */
  readonly master: BrokerAddress
  readonly running: readonly string[]
  readonly #reader: CatalogueReader
  readonly #overview: CatalogueOverview

  private constructor(master: BrokerAddress, reader: CatalogueReader, overview: CatalogueOverview) {
    this.running = overview.groups.flatMap(({ liveness, name }) => (liveness === 'live' ? name : []))
    this.master = { ...master, brokerName: this.running.join(', ') || master.brokerName }
    this.#reader = reader
    this.#overview = overview
  }

  /**
   * Returns one instance per catalogue of the selected masters, and warns of broker groups that are down.
   * @throws ClientError
   */
  static async of({ cluster, warn }: VerbContext, choice: BrokerChoice): Promise<JoinedServers[]> {
    const masters = (await cluster.selectedBrokers(choice)).filter(isMaster)
    const found: JoinedServers[] = []
    for (const name of new Set(masters.map((each) => each.cluster))) {
      const reader = await CatalogueReader.find(cluster, {
        broker: choice.broker,
        cluster: name || undefined,
      })
      if (!reader) continue
      const overview = await reader.overview()
      const { address, status } = reader
      const joined = masters.filter(
        (each) => each.cluster === name && overview.groups.some((group) => group.name === each.brokerName),
      )
      const master = masters.find((each) => each.address === address) ?? joined[0]
      if (!master) continue
      found.push(new JoinedServers(master, reader, overview))
      if (choice.broker !== undefined && overview.groups.length > 1)
        warn(`${choice.broker} is in a catalogue, so changes apply to all brokers of ${status.clusterName}`)
      for (const { liveness, name: server } of stoppedServers(overview))
        warn(`${server} is ${liveness}, and gets changes before it serves clients again`)
    }
    return found
  }

  get clusterId(): string {
    return this.#overview.clusterId
  }

  /** Names the unreachable servers that may be running without an earlier catalogue change. */
  get laggingServers(): string[] {
    const { revision } = this.#overview
    return serversIn(this.#overview).flatMap(({ applied, liveness, name }) =>
      liveness === 'unreachable' && applied < revision ? name : [],
    )
  }

  get hasNamesrvs(): boolean {
    return this.#overview.watchers.some(({ address }) => address !== '')
  }

  /** Names the broker groups that have kept their own, conflicting version of a user. */
  async groupsDisputingUser(username: string): Promise<readonly string[]> {
    return (await this.#reader.all(DISPUTES)).get(disputeKey(USERS.name, username))?.groups ?? []
  }

  has({ address, brokerName, cluster }: BrokerAddress): boolean {
    return (
      address === this.master.address ||
      (cluster === this.master.cluster && this.#overview.groups.some(({ name }) => name === brokerName))
    )
  }
}

/** Lists the servers that get their users from a catalogue. Catalogue watchers without an address have no users. */
function serversIn({ groups, watchers }: CatalogueOverview): FollowerState[] {
  return [...groups, ...watchers.filter(({ address }) => address !== '')]
}

function stoppedServers(overview: CatalogueOverview): FollowerState[] {
  // List no servers while the catalogue's keeper group is down, because the user change fails anyway.
  const all = overview.problem === '' ? serversIn(overview) : []
  return all.filter(({ liveness }) => liveness === 'down' || liveness === 'waiting')
}

/** Reduces a list of masters to one per catalogue. */
export function oncePerCatalogue(
  masters: readonly BrokerAddress[],
  joined: readonly JoinedServers[],
): BrokerAddress[] {
  return [
    ...masters.filter((master) => !joined.some((each) => each.has(master))),
    ...joined.map(({ master }) => master),
  ]
}
