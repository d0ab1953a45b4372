import { ClientError } from '../../client/client-error.ts'
import { WAITS_FOR_CATALOGUE } from '../../protocol/catalogue/status.ts'
import { type BrokerAddress, type BrokerChoice, isMaster, slavesWithoutMaster } from '../cluster/cluster.ts'
import { expectOption, missingBrokers } from '../cluster/expected-brokers.ts'
import { namesrvsWithUsers } from '../cluster/namesrv-users.ts'
import { flag, optional } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import { reportOf } from '../topology/replication/replication-report.ts'
import { pause, type VerbContext } from '../verb.ts'
import { foreignUsers } from './foreign-users.ts'
import { JoinedServers, oncePerCatalogue } from './joined-servers.ts'
import { hasCopiedUsers, userSourcesOf } from './slave-users.ts'

/** How long slaves may take to copy a change. */
const COPY_MS_MAX = 5000
const POLL_MS = 100

/** Options of all commands that change users or policies. */
export const userOptions = {
  withNamesrv: {
    ...optional(
      flag(
        'also on NameServers that have their own users (default, except for users of other clusters). No effect with --broker',
      ),
    ),
    fallback: undefined,
  },
  expect: expectOption('fail after a change of users or policies'),
}

/** Selects the servers on which users or policies are changed. */
export interface UserServerChoice extends BrokerChoice {
  /** Whether to change NameServers too. Default: yes, except for the users that another cluster may need. */
  readonly withNamesrv: boolean | undefined
  readonly expect?: string | undefined
}

/** The servers that a change of users or policies must reach, and those that it has missed. */
export class UserServers {
  /** The masters to send the change to: one per catalogue, which passes it on, and each master without a catalogue. */
  readonly masters: readonly BrokerAddress[]
  /** All selected masters. Those reached through a catalogue come first, as a user change can lock the caller out. */
  readonly chosenMasters: readonly BrokerAddress[]
  readonly #joined: readonly JoinedServers[]
  readonly #context: VerbContext
  /** Each slave with the address of its master. */
  readonly #slaves = new Map<BrokerAddress, string>()
  readonly #replicatingSlaves = new Set<BrokerAddress>()
  /** The NameServers that get the change from a catalogue. */
  readonly #catalogueNamesrvs: BrokerAddress[] = []
  readonly #missedServers: string[] = []
  /** Maps each NameServer to the users that must not be changed there. */
  readonly #namesrvs = new Map<BrokerAddress, ReadonlySet<string>>()

  private constructor(
    context: VerbContext,
    masters: readonly BrokerAddress[],
    joined: readonly JoinedServers[],
  ) {
    this.#context = context
    this.#joined = joined
    this.masters = oncePerCatalogue(masters, joined)
    this.chosenMasters = masters.toSorted(
      (one, other) => Number(this.isReachedViaCatalogue(other)) - Number(this.isReachedViaCatalogue(one)),
    )
  }

  /**
   * Finds the servers. Call it before the change, which may replace the caller's own secret.
   * @throws ClientError notFound if no selected broker has a master
   */
  static async of(context: VerbContext, places: UserServerChoice): Promise<UserServers> {
    const { cluster } = context
    const chosen = await cluster.selectedBrokers(places)
    const masters = chosen.some(isMaster) ? chosen.filter(isMaster) : await cluster.masters(places)
    const joined = await JoinedServers.of(context, places)
    const servers = new UserServers(context, masters, joined)
    for (const slave of slavesWithoutMaster(chosen))
      if (!joined.some((each) => each.has(slave)))
        servers.markMissed(slave.brokerName, 'it has no running master')
    for (const text of missingBrokers(chosen, places.expect ?? ''))
      servers.markMissed('an expected broker', text)
    for (const master of masters) await servers.#findSlaves(master, chosen)
    if (places.withNamesrv !== false && places.broker === undefined)
      await servers.#findNamesrvs(places.withNamesrv ? undefined : places.cluster)
    return servers
  }

  /** The slaves and NameServers that have users of their own. */
  get slavesAndNamesrvs(): BrokerAddress[] {
    return [...this.#slaves.keys(), ...this.#namesrvs.keys()].filter(
      (server) => !this.#replicatingSlaves.has(server),
    )
  }

  /** Whether a master gets the change through the catalogue, from another master. */
  isReachedViaCatalogue({ address }: BrokerAddress): boolean {
    return !this.masters.some((each) => each.address === address)
  }

  /** Lists the names of the changed servers as text, plus the NameServers that get the change from their catalogue. */
  namesWith(changed: readonly BrokerAddress[]): string {
    const isShared = this.#joined.some(({ master }) => changed.includes(master))
    return namesOf(isShared ? [...changed, ...this.#catalogueNamesrvs] : changed)
  }

  /** Counts the broker groups that a change sent to these servers reaches, directly or through a catalogue. */
  groupCountOf(servers: readonly BrokerAddress[]): number {
    const sizeOf = (server: BrokerAddress): number =>
      this.#joined.find(({ master }) => master === server)?.running.length || 1
    return servers.reduce((sum, each) => sum + (this.masters.includes(each) ? sizeOf(each) : 0), 0)
  }

  /** Records servers that lag behind the catalogue as not reached, since they may lack an earlier run's change. */
  markLaggingAsMissed(): void {
    if (this.hasMissedServers) return
    for (const name of this.#joined.flatMap(({ laggingServers }) => laggingServers))
      this.markMissed(name, 'it is unreachable, and lacks earlier changes')
  }

  /** Records as not reached the servers that lag behind the catalogue or have a conflicting version of the user. */
  async markDifferingAsMissed(username: string): Promise<void> {
    this.markLaggingAsMissed()
    for (const joined of this.#joined)
      await this.#runOrMarkMissed(joined.master, async () => {
        for (const name of await joined.groupsDisputingUser(username))
          this.markMissed(name, 'it has its own version of the user: run ternmq cluster resolve')
      })
  }

  /** Whether a broker group in this server's catalogue has its own, conflicting version of a user. */
  async isDisputedAt(server: BrokerAddress, username: string): Promise<boolean> {
    const groups = await this.#joined.find(({ master }) => master === server)?.groupsDisputingUser(username)
    return groups !== undefined && groups.length > 0
  }

  isNamesrv(server: BrokerAddress): boolean {
    return this.#namesrvs.has(server)
  }

  /** Whether a server must keep a user and its policies, because another cluster may need them. */
  isUsedByOtherCluster(server: BrokerAddress, username: string): boolean {
    return this.#namesrvs.get(server)?.has(username) === true
  }

  get hasMissedServers(): boolean {
    return this.#missedServers.length > 0
  }

  markMissed(name: string, reason: string): void {
    this.#missedServers.push(`${name} (${reason})`)
  }

  /** Records that a server failed to apply the change, unless it is a slave that gets its users by replication. */
  recordFailure(server: BrokerAddress, error: Error): void {
    const isIgnored = error instanceof ClientError && error.code === 'notMaster'
    // A NameServer may have started to follow the catalogue during the command.
    if (isIgnored && (this.#slaves.has(server) || (this.isNamesrv(server) && this.#joined.length > 0)))
      this.#replicatingSlaves.add(server)
    else this.markMissed(server.brokerName, error.message)
  }

  /** Waits until the slaves have replicated the change. Those that time out are recorded as not reached. */
  async awaitSlaves(): Promise<void> {
    const { clock, cluster, signal } = this.#context
    const untilMs = clock.monoMs() + COPY_MS_MAX
    for (const [slave, master] of this.#slaves)
      if (this.#replicatingSlaves.has(slave))
        await this.#runOrMarkMissed(slave, async () => {
          while (!(await hasCopiedUsers(cluster, master, slave.address))) {
            if (signal.aborted || clock.monoMs() > untilMs)
              throw new ClientError('timeout', 'it has not copied the users of its master')
            await pause(this.#context, POLL_MS)
          }
        })
  }

  /** Lists the servers that the change did not reach, each with the reason. */
  get missedServersText(): string {
    return this.#missedServers.join(', ')
  }

  /** Builds the error text about the servers that the change did not reach. Undefined if it reached all. */
  failure(changed: readonly BrokerAddress[]): string | undefined {
    if (!this.hasMissedServers) return undefined
    const made = changed.length > 0 ? `It was made on ${namesOf(changed)}.` : 'No server has confirmed it.'
    return `The change has missed ${this.missedServersText}. ${made} Remove the cause, and repeat the change.`
  }

  async #findSlaves(master: BrokerAddress, chosen: readonly BrokerAddress[]): Promise<void> {
    const { clock, cluster } = this.#context
    const replicas = chosen.filter(
      (each) => !isMaster(each) && each.brokerName === master.brokerName && each.cluster === master.cluster,
    )
    // A Raft leader responds only after its group has committed the change, so there are no slaves to wait for.
    if (replicas.length === 0 || (await reportOf(cluster, clock, master)).status?.raft) return
    for (const replica of replicas) {
      const slave = { ...replica, brokerName: `${replica.brokerName} at ${replica.address}` }
      await this.#runOrMarkMissed(slave, async () => {
        const { clusterIds, isCopy } = await userSourcesOf(cluster, slave.address)
        if (this.#followsCatalogue(clusterIds)) return
        if (isCopy) this.#replicatingSlaves.add(slave)
        this.#slaves.set(slave, master.address)
      })
    }
  }

  async #findNamesrvs(onlyCluster: string | undefined): Promise<void> {
    const { cluster, warn } = this.#context
    const failures = new Map<string, string>()
    const found = await namesrvsWithUsers(cluster, (name, { message }) => failures.set(name, message))
    // Only warn of an unreachable NameServer that probably needs no change, or its outage would fail every change.
    const othersHaveNone = found.length === 0 && failures.size < cluster.client.admin.namesrvAddresses.length
    for (const [name, reason] of failures)
      if (othersHaveNone || this.#joined.some((each) => each.hasNamesrvs))
        warn(`${name} was left out: ${reason}`)
      else this.markMissed(name, reason)
    for (const server of found)
      await this.#runOrMarkMissed(server, async () => {
        if (
          this.#joined.length > 0 &&
          this.#followsCatalogue((await userSourcesOf(cluster, server.address)).clusterIds)
        ) {
          this.#catalogueNamesrvs.push(server)
          return
        }
        const foreign =
          onlyCluster === undefined ? [] : await foreignUsers(cluster, server.address, onlyCluster)
        this.#namesrvs.set(server, new Set(foreign))
      })
  }

  #followsCatalogue(clusterIds: readonly string[]): boolean {
    return this.#joined.some(({ clusterId }) => clusterIds.includes(clusterId))
  }

  async #runOrMarkMissed({ brokerName }: BrokerAddress, ask: () => Promise<void>): Promise<void> {
    try {
      await ask()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // A broker that waits for the catalogue gets the change before it serves clients, so this is no failure.
      if (this.#joined.length === 0 || !error.message.includes(WAITS_FOR_CATALOGUE))
        this.markMissed(brokerName, error.message)
    }
  }
}
