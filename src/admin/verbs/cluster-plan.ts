import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { type BrokerAddress, isSilence } from '../cluster/cluster.ts'
import { ScopedCluster } from '../cluster/scoped-cluster.ts'
import { hashedUsersAt } from '../cluster-file/acl-file.ts'
import { BrokerPlan } from '../cluster-file/broker-plan.ts'
import { WantedCluster } from '../cluster-file/cluster-file.ts'
import type { ApplyRules, Change } from '../cluster-file/file-changes.ts'
import { keepQueueLists } from '../topics/queue-lists.ts'
import { type UserPlaces, UserServers } from '../users/user-servers.ts'
import type { VerbContext } from '../verb.ts'

/** The changes that a file means for the selected masters, and for the other servers that have users. */
export class ClusterPlan {
  readonly plans: BrokerPlan[] = []
  readonly #context: VerbContext
  /** Undefined if the file has neither users nor permissions. */
  readonly #servers: UserServers | undefined

  private constructor(context: VerbContext, servers: UserServers | undefined) {
    this.#context = context
    this.#servers = servers
  }

  /** Reads the file for all brokers first, so that a mistake in it changes none of them. */
  static async of(
    context: VerbContext,
    input: { readonly file: string } & ApplyRules & UserPlaces,
  ): Promise<ClusterPlan> {
    const cluster = new ScopedCluster(context, input)
    const { dialects, readFile, spelling, user: caller } = context
    const file = new WantedCluster(readFile(input.file), spelling, dialects.all)
    // a failed export leaves such a file
    if (input.prune && file.isEmpty)
      throw new ClientError(
        'invalidParameter',
        `${input.file} is empty. To delete everything, write topics: {} in it.`,
      )
    await spelling.load()
    const servers = file.hasAcl ? await UserServers.of(context, input) : undefined
    const whole = new ClusterPlan(context, servers)
    const { plans } = whole
    const isChosen = input.broker !== undefined
    const hashed = await hashedUsersAt(cluster, servers?.masters ?? [])
    for (const broker of servers?.chosenMasters ?? (await cluster.masters(input)))
      try {
        const isRepresented = servers?.isRepresented(broker)
        plans.push(
          await BrokerPlan.of({
            cluster,
            broker,
            file,
            rules: input,
            caller,
            hashed,
            isRepresented,
            isChosen,
          }),
        )
      } catch (error) {
        if (!isSilence(error)) throw error
        whole.#fail(broker, error)
      }
    if (servers && plans[0]) await whole.#planOthers(servers, plans[0])
    return whole
  }

  /** A NameServer also has the users of other clusters and their brokers, so it loses only what a master loses. */
  async #planOthers(servers: UserServers, first: BrokerPlan): Promise<void> {
    const keyOf = ({ change, name, what }: Change): string => `${change} ${what} ${name}`
    const atMasters = new Set(this.plans.flatMap(({ changes }) => changes.map(keyOf)))
    for (const server of servers.others) {
      const kept = new Set<string>()
      const accepts = (change: Change, username: string): boolean => {
        const isOwn = change.change === 'delete' && servers.isNamesrv(server) && !atMasters.has(keyOf(change))
        if (!isOwn && !servers.isForeign(server, username)) return true
        // masters keep these users too
        if (!isOwn || ![this.#context.user, first.keptInitialUser].includes(username)) kept.add(username)
        return false
      }
      try {
        this.plans.push(await first.forUsersOf(server, accepts))
      } catch (error) {
        this.#fail(server, error)
      }
      if (kept.size > 0)
        this.#context.warn(
          `${server.brokerName} keeps users or permissions that differ from the file, as another cluster may need them: ${firstFew([...kept]).join(', ')}. To change them, use ternmq acl with --broker ${server.address}`,
        )
    }
  }

  /**
   * The plans, for a command that changes nothing.
   * @throws MqError refused if a server could not be compared
   */
  preview(): readonly BrokerPlan[] {
    if (this.#servers?.hasMissed)
      throw new MqError('refused', `The file could not be compared with ${this.#servers.missedText}.`)
    return this.plans
  }

  /** Makes the changes. With users in the file, a server that fails does not keep them from the others. */
  async apply(): Promise<{ readonly notes: string[]; readonly failure: string | undefined }> {
    const notes: string[] = []
    const applied: BrokerPlan[] = []
    const applyAll = async (plans: readonly BrokerPlan[]): Promise<void> => {
      for (const plan of plans)
        try {
          pushAll(notes, firstFew(await plan.apply()))
          applied.push(plan)
        } catch (error) {
          this.#fail(plan.broker, error)
        }
    }
    try {
      await applyAll(this.plans.filter(({ isUsersOnly }) => !isUsersOnly))
      const ordered = applied.flatMap(({ orderedTopics }) => orderedTopics)
      pushAll(notes, firstFew(await keepQueueLists(this.#context.cluster, ordered)))
    } catch (error) {
      if (!(error instanceof MqError) || this.plans.every(({ made }) => made.length === 0)) throw error
      return { notes, failure: error.message }
    }
    // the steps above need the NameServers, and the file may replace the caller's secret there
    if (applied.length > 0) await applyAll(this.plans.filter(({ isUsersOnly }) => isUsersOnly))
    await this.#servers?.awaitSlaves()
    if (this.plans.every(({ made }) => made.length === 0)) this.#servers?.missThoseBehind()
    return { notes, failure: this.#servers?.failure(applied.map(({ broker }) => broker)) }
  }

  #fail(server: BrokerAddress, error: unknown): void {
    if (!this.#servers || !(error instanceof MqError)) throw error
    this.#servers.fail(server, error)
  }
}
