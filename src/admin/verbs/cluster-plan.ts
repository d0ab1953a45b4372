import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { ClientError } from '../../client/client-error.ts'
import { PUBLIC_STREAM_PREFIX } from '../../protocol/model/names.ts'
import { type BrokerAddress, isUnreachableError } from '../cluster/cluster.ts'
import { ScopedCluster } from '../cluster/scoped-cluster.ts'
import { hashedUsersAt } from '../cluster-file/acl-file.ts'
import { BrokerPlan } from '../cluster-file/broker-plan.ts'
import type { ApplyRules, Change, ModuleChange } from '../cluster-file/change.ts'
import { DesiredState } from '../cluster-file/cluster-file.ts'
import { applyModuleChanges, modulePartsOf } from '../cluster-file/module-parts.ts'
import { ensureQueueLists } from '../topics/queue-lists.ts'
import { type UserServerChoice, UserServers } from '../users/user-servers.ts'
import type { VerbContext } from '../verb.ts'

/** The changes needed to apply a cluster file to the selected masters, and to other servers that store users. */
export class ClusterPlan {
  readonly plans: BrokerPlan[] = []
  readonly moduleChanges: ModuleChange[] = []
  readonly appliedModuleChanges: Set<ModuleChange> = new Set()
  readonly #context: VerbContext
  /** The servers that store users. Undefined if the cluster file has neither users nor permissions. */
  readonly #servers: UserServers | undefined
  /** Whether the file has topics that its new streams create. */
  #hasNewStreamTopics = false

  private constructor(context: VerbContext, servers: UserServers | undefined) {
    this.#context = context
    this.#servers = servers
  }

  /** Plans the changes for all brokers first, so that a mistake in the cluster file changes no broker. */
  static async of(
    context: VerbContext,
    input: { readonly file: string } & ApplyRules & UserServerChoice,
  ): Promise<ClusterPlan> {
    const cluster = new ScopedCluster(context, input)
    const { dialects, readFile, spelling, user: caller } = context
    const modules = await modulePartsOf(context)
    const file = new DesiredState(
      readFile(input.file),
      spelling,
      dialects.all,
      modules.flatMap(({ keys }) => keys),
    )
    // A failed export leaves an empty file, and pruning to that file would delete everything.
    if (input.prune && file.isEmpty)
      throw new ClientError(
        'invalidParameter',
        `${input.file} is empty. To delete everything, write topics: {} in it.`,
      )
    await spelling.loadDialects()
    const servers = file.hasAcl ? await UserServers.of(context, input) : undefined
    const whole = new ClusterPlan(context, servers)
    const { plans } = whole
    const isChosen = input.broker !== undefined
    const hashed = await hashedUsersAt(cluster, servers?.masters ?? [])
    const masters = servers?.chosenMasters ?? (await cluster.masters(input))
    for (const broker of masters)
      try {
        const isRepresented = servers?.isReachedViaCatalogue(broker)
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
        if (!isUnreachableError(error)) throw error
        whole.#recordServerFailure(broker, error)
      }
    if (servers && plans[0]) await whole.#planUserOnlyServers(servers, plans[0])
    for (const parts of modules.filter(({ keys }) => keys.some((key) => file.parts[key]?.whole)))
      pushAll(whole.moduleChanges, await parts.plan(context, input, file.parts))
    if (masters.length > 1) await whole.#leaveTopicsToStreams()
    return whole
  }

  /** A stream creates its topic on its own broker. It would never read what producers send to that topic on another. */
  async #leaveTopicsToStreams(): Promise<void> {
    const { moduleChanges, plans } = this
    const named = plans
      .flatMap(({ newTopics }) => newTopics)
      .filter((name) => name.startsWith(PUBLIC_STREAM_PREFIX))
    const isNew = (name: string): boolean => moduleChanges.some(({ streamTopic }) => streamTopic === name)
    const left = new Set(named.filter((name) => isNew(name) || plans.some((plan) => plan.hasTopic(name))))
    this.#hasNewStreamTopics = named.some(isNew)
    if (left.size === 0) return
    for (const [index, plan] of plans.entries()) plans[index] = await plan.leaving(left)
  }

  /** Applies what the file has for the topics that streams have just created. @returns notes for the user */
  async #configureStreamTopics(first: BrokerPlan): Promise<string[]> {
    if (!this.#hasNewStreamTopics) return []
    const plan = await first.remainder()
    if (plan.changes.length > 0) this.plans.push(plan)
    return plan.apply()
  }

  /**
   * Plans user changes for slaves and NameServers. NameServers also have other clusters' users, so they delete only
   * what a master deletes.
   */
  async #planUserOnlyServers(servers: UserServers, first: BrokerPlan): Promise<void> {
    const keyOf = ({ change, name, what }: Change): string => `${change} ${what} ${name}`
    const atMasters = new Set(this.plans.flatMap(({ changes }) => changes.map(keyOf)))
    for (const server of servers.slavesAndNamesrvs) {
      const kept = new Set<string>()
      const accepts = (change: Change, username: string): boolean => {
        const isOwn = change.change === 'delete' && servers.isNamesrv(server) && !atMasters.has(keyOf(change))
        if (!isOwn && !servers.isUsedByOtherCluster(server, username)) return true
        // Do not warn that the calling user and the broker's initial user are kept, because the masters keep them too.
        if (!isOwn || ![this.#context.user, first.keptInitialUser].includes(username)) kept.add(username)
        return false
      }
      try {
        this.plans.push(await first.forUsersOf(server, accepts))
      } catch (error) {
        this.#recordServerFailure(server, error)
      }
      if (kept.size > 0)
        this.#context.warn(
          `${server.brokerName} keeps users or permissions that differ from the file, as another cluster may need them: ${firstFew([...kept]).join(', ')}. To change them, use ternmq acl with --broker ${server.address}`,
        )
    }
  }

  /** The number of changes. `apply` adds those to the topics of new streams. */
  get count(): number {
    return this.plans.reduce((sum, { changes }) => sum + changes.length, this.moduleChanges.length)
  }

  /** @throws MqError refused if a server could not be compared with the file */
  checkCompared(): void {
    if (this.#servers?.hasMissedServers)
      throw new MqError('refused', `The file could not be compared with ${this.#servers.missedServersText}.`)
  }

  /** Applies the plans. If the file has users, a failing server does not stop the changes on the other servers. */
  async apply(): Promise<{ readonly notes: string[]; readonly failure: string | undefined }> {
    const notes: string[] = []
    const apply = async (plan: BrokerPlan): Promise<void> => pushAll(notes, firstFew(await plan.apply()))
    const changeCaller = (plan: BrokerPlan): Promise<void> => plan.changeCaller()
    let applied: BrokerPlan[]
    try {
      applied = await this.#each(
        this.plans.filter(({ isUsersOnly }) => !isUsersOnly),
        apply,
      )
      const ordered = applied.flatMap(({ orderedTopics }) => orderedTopics)
      pushAll(notes, firstFew(await ensureQueueLists(this.#context.cluster, ordered)))
      await applyModuleChanges(this.moduleChanges, this.appliedModuleChanges)
      applied = await this.#each(applied, async (plan) =>
        pushAll(notes, await this.#configureStreamTopics(plan)),
      )
      applied = await this.#each(applied, changeCaller)
    } catch (error) {
      if (!(error instanceof MqError) || !this.#hasApplied) throw error
      return { notes, failure: error.message }
    }
    // Change users on slaves and NameServers last: earlier steps need NameServers that accept the caller's old secret.
    const others = applied.length > 0 ? this.plans.filter(({ isUsersOnly }) => isUsersOnly) : []
    pushAll(applied, await this.#each(others, (plan) => apply(plan).then(() => changeCaller(plan))))
    await this.#servers?.awaitSlaves()
    if (!this.#hasApplied) this.#servers?.markLaggingAsMissed()
    return { notes, failure: this.#servers?.failure(applied.map(({ broker }) => broker)) }
  }

  /** @returns the plans for which the work has succeeded */
  async #each(
    plans: readonly BrokerPlan[],
    work: (plan: BrokerPlan) => Promise<void>,
  ): Promise<BrokerPlan[]> {
    const done: BrokerPlan[] = []
    for (const plan of plans)
      try {
        await work(plan)
        done.push(plan)
      } catch (error) {
        this.#recordServerFailure(plan.broker, error)
      }
    return done
  }

  get #hasApplied(): boolean {
    return (
      this.appliedModuleChanges.size > 0 || this.plans.some(({ appliedChanges }) => appliedChanges.length > 0)
    )
  }

  #recordServerFailure(server: BrokerAddress, error: unknown): void {
    if (!this.#servers || !(error instanceof MqError)) throw error
    this.#servers.recordFailure(server, error)
  }
}
