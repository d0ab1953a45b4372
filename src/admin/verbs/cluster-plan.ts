import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { type BrokerAddress, isSilence } from '../cluster/cluster.ts'
import { hashedUsersAt } from '../cluster-file/acl-file.ts'
import { BrokerPlan } from '../cluster-file/broker-plan.ts'
import { WantedCluster } from '../cluster-file/cluster-file.ts'
import type { ApplyRules } from '../cluster-file/file-changes.ts'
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
    const { cluster, dialects, readFile, spelling, user: caller } = context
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
    const hashed = await hashedUsersAt(cluster, servers?.masters ?? [])
    for (const broker of servers?.masters ?? (await cluster.masters(input)))
      try {
        plans.push(await BrokerPlan.of({ cluster, broker, file, rules: input, caller, hashed }))
      } catch (error) {
        if (!isSilence(error)) throw error
        whole.#fail(broker, error)
      }
    await whole.#planOthers(input)
    return whole
  }

  async #planOthers(input: ApplyRules & UserPlaces): Promise<void> {
    const [first] = this.plans
    for (const server of this.#servers?.others ?? [])
      try {
        // a NameServer also has the users of other clusters
        const prune = input.prune && server.cluster === (input.cluster ?? server.cluster)
        if (first) this.plans.push(await first.forUsersOf(server, { ...input, prune }))
      } catch (error) {
        this.#fail(server, error)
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
    return { notes, failure: this.#servers?.failure(applied.map(({ broker }) => broker)) }
  }

  #fail(server: BrokerAddress, error: unknown): void {
    if (!this.#servers || !(error instanceof MqError)) throw error
    this.#servers.fail(server, error)
  }
}
