import { holderOf, subjectOf } from '../../auth/acl-table.ts'
import { pushAll } from '../../base/lists.ts'
import { ClientError } from '../../client/client-error.ts'
import { encodeMessageRequestMode } from '../../protocol/body/message-request-mode.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { encodeSubscriptionGroupList } from '../../protocol/model/subscription-group-config.ts'
import { encodeTopicConfigList } from '../../protocol/model/topic-config.ts'
import type { BrokerAddress, Cluster, Fields } from '../cluster/cluster.ts'
import { mapConcurrently, splitIntoRequests } from '../cluster/many-requests.ts'
import { type OrderedTopic, orderedTopics } from '../topics/queue-lists.ts'
import { putTopics } from '../topics/unread-queues.ts'
import {
  deleteRight,
  deleteUser,
  type FileAcl,
  fetchAcl,
  flatRights,
  initialUserAt,
  putRight,
  putUser,
  splitRightKey,
} from './acl-file.ts'
import { type BrokerContents, fetchBrokerContents } from './broker-contents.ts'
import type { ApplyRules, Change } from './change.ts'
import { type ClusterFile, type DesiredState, isRefusal } from './cluster-file.ts'
import { changesOf } from './file-changes.ts'
import { type ByName, entryOf } from './file-entries.ts'
import { type FileGroup, groupOfEntry, NEW_GROUP } from './group-entry.ts'
import { isKafkaMember, keepCurrentQueueCounts } from './partition-counts.ts'
import { topicOfEntry } from './topic-entry.ts'

const PERMISSION_KINDS = [
  { what: 'right', part: 'rights', policyType: 'Custom' },
  { what: 'default right', part: 'defaultRights', policyType: 'Default' },
] as const

interface PlanParts {
  readonly cluster: Cluster
  readonly broker: BrokerAddress
  readonly file: DesiredState
  readonly rules: ApplyRules
  /** The user who runs the command. */
  readonly caller: string | undefined
  /** Users with password hashes but no password. They stay in their broker group, so other servers may lack them. */
  readonly hashed: ReadonlySet<string>
  /** Whether user changes reach this broker through the catalogue, and need no request. Default: false. */
  readonly isRepresented?: boolean | undefined
  /** Whether the user has selected only this broker. */
  readonly isChosen: boolean
  /** Topics that the file does not create on this broker. Default: none. */
  readonly leftTopics?: ReadonlySet<string>
  /** For a slave or a NameServer: filters the user and permission changes, the only kinds sent to it. */
  readonly accepts?: (change: Change, username: string) => boolean
}

/** Leaves out topics, and what consumer groups have for them. */
function withoutTopics(file: ClusterFile, isLeft: (topic: string) => boolean): ClusterFile {
  const others = <Entry>(all: ByName<Entry>): ByName<Entry> =>
    Object.fromEntries(Object.entries(all).filter(([topic]) => !isLeft(topic)))
  const groups = Object.entries(file.groups).map(([name, group]) => [
    name,
    { ...group, unreadable: group.unreadable.filter((topic) => !isLeft(topic)), modes: others(group.modes) },
  ])
  return { ...file, topics: others(file.topics), groups: Object.fromEntries(groups) }
}

/** The changes that applying a cluster file makes on one broker. */
export class BrokerPlan {
  readonly changes: readonly Change[]
  readonly broker: BrokerAddress
  /** Whether pruning spares the calling user, or that user's permissions, although the file omits them. */
  readonly keepsCaller: boolean
  /**
   * The user named by initAuthenticationUser, if the file omits it. It is never pruned: the next start would create it
   * again, with the password from the settings.
   */
  readonly keptInitialUser: string | undefined
  /** Whether the broker is in a Kafka cluster. Looked up only if the plan changes topics with Kafka settings. */
  isKafkaMember = false
  readonly #applied = new Set<string>()
  readonly #parts: PlanParts
  readonly #current: BrokerContents
  readonly #acl: FileAcl | undefined
  readonly #desired: ClusterFile

  private constructor(
    parts: PlanParts,
    held: BrokerContents,
    acl: FileAcl | undefined,
    {
      foreign,
      initialUser,
      wanted,
    }: { foreign: readonly string[]; initialUser: string | undefined; wanted: ClusterFile },
  ) {
    this.#parts = parts
    this.#current = held
    this.#acl = acl
    const applies = (change: Change): boolean => {
      const { what, name } = change
      if (what === 'topic' || what === 'group') return !this.isUsersOnly
      if (parts.isRepresented) return false
      const username = what === 'user' ? name : holderOf(splitRightKey(name)[0])
      return !foreign.includes(username) && (parts.accepts?.(change, username) ?? true)
    }
    this.#desired = wanted
    this.broker = parts.broker
    const all = changesOf({ held, acl, wanted: this.#desired }, parts.rules).filter(applies)
    const harmless = all.filter((change) => !this.#wouldLockOutCaller(change))
    const kept = harmless.find(
      ({ change, what, name }) => change === 'delete' && what === 'user' && name === initialUser,
    )
    this.changes = harmless.filter((change) => change !== kept)
    this.keepsCaller = harmless.length < all.length
    this.keptInitialUser = kept?.name
  }

  #wouldLockOutCaller({ change, what, name }: Change): boolean {
    const { caller } = this.#parts
    if (change !== 'delete' || caller === undefined || what === 'topic' || what === 'group') return false
    if (what === 'user') return name === caller
    // Super users need no permissions, so pruning theirs cannot lock them out.
    return splitRightKey(name)[0] === subjectOf(caller) && entryOf(this.#acl?.users, caller)?.type !== 'Super'
  }

  get isUsersOnly(): boolean {
    return this.#parts.accepts !== undefined
  }

  /** The changes that `apply` has made so far. */
  get appliedChanges(): Change[] {
    return this.changes.filter(({ what, name }) => this.#applied.has(`${what} ${name}`))
  }

  /** The new or changed topics that are ordered (FIFO) topics. */
  get orderedTopics(): OrderedTopic[] {
    const configs = this.#changedEntries('topic', this.#desired.topics).map(([name, entry]) =>
      topicOfEntry(name, entry, undefined),
    )
    return orderedTopics(this.broker, configs, this.#current.configs)
  }

  /** Names of the new or changed topics that have Kafka settings in the file. */
  get kafkaTopics(): string[] {
    return this.#changedEntries('topic', this.#desired.topics).flatMap(([name, { kafka }]) =>
      kafka ? [name] : [],
    )
  }

  #markApplied(what: Change['what'], name: string): void {
    this.#applied.add(`${what} ${name}`)
  }

  /**
   * Builds the plan by comparing a broker with the file. Changes nothing.
   * @throws MqError invalidParameter with the file position of a mistake; ClientError
   */
  static async of(parts: PlanParts, given?: BrokerContents): Promise<BrokerPlan> {
    const { cluster, broker, file } = parts
    const acl = file.hasAcl ? await fetchAcl(cluster, broker.address) : undefined
    if (file.hasAcl && !acl)
      throw new ClientError(
        'notSupported',
        `${broker.brokerName} has no users and permissions: set authenticationEnabled and authorizationEnabled on it`,
      )
    const initialUser = acl && parts.rules.prune ? await initialUserAt(cluster, broker.address) : undefined
    const held = given ?? (await fetchBrokerContents(cluster, broker.address))
    const foreign = [...parts.hashed].filter((name) => !entryOf(acl?.users, name))
    const assumed = foreign.map((name) => [name, { type: 'Normal', status: 'enable' }] as const)
    const known = acl && { ...acl, users: { ...acl.users, ...Object.fromEntries(assumed) } }
    const isAbsent = (name: string): boolean =>
      parts.leftTopics?.has(name) === true && !held.configs.has(name)
    const read = withoutTopics(file.of(held, known, parts.rules.prune), isAbsent)
    const topics =
      parts.isChosen || parts.accepts
        ? read.topics
        : await keepCurrentQueueCounts(cluster, broker.address, held, read.topics)
    const plan = new BrokerPlan(parts, held, acl, { foreign, initialUser, wanted: { ...read, topics } })
    plan.isKafkaMember = plan.kafkaTopics.length > 0 && (await isKafkaMember(cluster, broker.address))
    return plan
  }

  /** Builds a plan with only the user and permission changes, for a slave or a NameServer. */
  forUsersOf(broker: BrokerAddress, accepts: NonNullable<PlanParts['accepts']>): Promise<BrokerPlan> {
    return BrokerPlan.of({ ...this.#parts, broker, accepts, isRepresented: false }, this.#current)
  }

  hasTopic(name: string): boolean {
    return this.#current.configs.has(name)
  }

  /** Names of the topics that the plan creates. */
  get newTopics(): string[] {
    return this.#changedNames('topic', 'create')
  }

  /** Builds the same plan without the creation of these topics. */
  leaving(leftTopics: ReadonlySet<string>): Promise<BrokerPlan> {
    return BrokerPlan.of({ ...this.#parts, leftTopics }, this.#current)
  }

  /** Builds a plan with the changes to topics and groups that remain after `apply`. */
  remainder(): Promise<BrokerPlan> {
    return BrokerPlan.of({
      ...this.#parts,
      isRepresented: true,
      rules: { ...this.#parts.rules, prune: false },
    })
  }

  /** Users whose password in the file is ignored, because brokers do not return passwords for comparison. */
  get keptPasswords(): string[] {
    const users = this.#parts.rules.setPasswords ? [] : Object.entries(this.#desired.users ?? {})
    return users.flatMap(([name, { password }]) =>
      password && entryOf(this.#acl?.users, name) ? [name] : [],
    )
  }

  /**
   * Applies the changes, except those of `changeCaller`.
   * @returns notes for the user
   */
  async apply(): Promise<string[]> {
    const { cluster } = this.#parts
    const { address } = this.broker
    const notes = await this.#putTopics()
    await this.#putGroups()
    await mapConcurrently(this.#changedNames('group', 'delete'), async (groupName) => {
      await cluster.broker(address, RequestCode.DELETE_SUBSCRIPTIONGROUP, { groupName, cleanOffset: false })
      this.#markApplied('group', groupName)
    })
    pushAll(notes, await this.#deleteTopics())
    // Create users first, because a permission requires its user to exist.
    await this.#putUsers('create', () => true)
    await this.#applyRights()
    for (const name of this.#changedNames('user', 'delete')) {
      await deleteUser(cluster, address, name)
      this.#markApplied('user', name)
    }
    await this.#putUsers('change', (name) => name !== this.#parts.caller)
    return notes
  }

  /** Changes the calling user. Call it last, as that can lock this command out. */
  changeCaller(): Promise<void> {
    return this.#putUsers('change', (name) => name === this.#parts.caller)
  }

  #changedNames(what: Change['what'], ...kinds: readonly Change['change'][]): string[] {
    return this.changes
      .filter((each) => each.what === what && kinds.includes(each.change))
      .map(({ name }) => name)
  }

  /** Entries of the file that are new or changed. */
  #changedEntries<Entry>(what: Change['what'], all: ByName<Entry>): [string, Entry][] {
    const names = new Set(this.#changedNames(what, 'create', 'change'))
    return Object.entries(all).filter(([name]) => names.has(name))
  }

  async #putTopics(): Promise<string[]> {
    const notes: string[] = []
    const configs = this.#changedEntries('topic', this.#desired.topics).map(
      ([name, entry]) => [name, topicOfEntry(name, entry, entryOf(this.#current.topics, name))] as const,
    )
    await this.#putAll('topics', configs, encodeTopicConfigList, async (list) => {
      pushAll(
        notes,
        await putTopics(this.#parts.cluster, this.broker, { configs: list, known: this.#current.configs }),
      )
    })
    return notes
  }

  async #deleteTopics(): Promise<string[]> {
    const { cluster } = this.#parts
    const routes: [number, Fields][] = []
    try {
      await mapConcurrently(this.#changedNames('topic', 'delete'), async (topic) => {
        await cluster.broker(this.broker.address, RequestCode.DELETE_TOPIC_IN_BROKER, { topic })
        this.#markApplied('topic', topic)
        routes.push([
          RequestCode.DELETE_TOPIC_IN_NAMESRV,
          { topic, clusterName: this.broker.cluster || undefined },
        ])
      })
    } catch (error) {
      // Remove the routes of the topics deleted so far, because a second run would not find these topics.
      await cluster.cleanNamesrvs(routes)
      throw error
    }
    return cluster.cleanNamesrvs(routes)
  }

  async #putGroups(): Promise<void> {
    const { cluster, file } = this.#parts
    const entries = this.#changedEntries('group', this.#desired.groups)
    const configs = entries.map(
      ([name, entry]) => [name, groupOfEntry(name, entry, entryOf(this.#current.groups, name))] as const,
    )
    const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
    await this.#putAll('groups', configs, encodeSubscriptionGroupList, (list) =>
      cluster.broker(this.broker.address, code, {}, encodeSubscriptionGroupList(list)),
    )
    await mapConcurrently(entries, ([name, entry]) =>
      file.change('groups', name, () =>
        putTopicsOfGroup(cluster, this.broker.address, {
          group: name,
          wanted: entry,
          now: entryOf(this.#current.groups, name),
        }),
      ),
    )
  }

  /**
   * Sends entries in batches. If the broker refuses a batch, single requests find the bad entry. Attribute changes
   * cannot be repeated, so they are sent singly, except for new entries on TernMQ, which creates a batch atomically.
   */
  async #putAll<Config extends { readonly attributes: ReadonlyMap<string, string> }>(
    part: 'topics' | 'groups',
    all: readonly (readonly [name: string, config: Config])[],
    encode: (configs: readonly Config[]) => Buffer,
    put: (configs: readonly Config[]) => Promise<unknown>,
  ): Promise<void> {
    type Entry = (typeof all)[number]
    const configsOf = (entries: readonly Entry[]): Config[] => entries.map(([, config]) => config)
    const putEntries = async (entries: readonly Entry[]): Promise<void> => {
      await put(configsOf(entries))
      for (const [name] of entries) this.#markApplied(part === 'topics' ? 'topic' : 'group', name)
    }
    const putSingle = (entry: Entry): Promise<void> =>
      this.#parts.file.change(part, entry[0], () => putEntries([entry]))
    const isNew = ([name]: Entry): boolean =>
      this.#current.isTernmq && !Object.hasOwn(this.#current[part], name)
    const others = all.filter((entry) => !isNew(entry))
    for (const together of [all.filter(isNew), others.filter(([, { attributes }]) => attributes.size === 0)])
      for (const entries of splitIntoRequests(together, (some) => encode(configsOf(some))))
        try {
          await putEntries(entries)
        } catch (error) {
          if (!isRefusal(error)) throw error
          for (const entry of entries) await putSingle(entry)
        }
    await mapConcurrently(
      others.filter(([, { attributes }]) => attributes.size > 0),
      putSingle,
    )
  }

  async #putUsers(kind: 'create' | 'change', isWanted: (name: string) => boolean): Promise<void> {
    const { cluster, file, rules } = this.#parts
    const isNew = kind === 'create'
    for (const username of this.#changedNames('user', kind).filter(isWanted)) {
      const entry = entryOf(this.#desired.users, username)
      if (!entry) continue
      const user =
        isNew || rules.setPasswords || entryOf(this.#acl?.users, username)?.external
          ? entry
          : { ...entry, password: undefined }
      await file.change('users', username, () =>
        putUser(cluster, this.broker.address, { username, user, isNew }),
      )
      this.#markApplied('user', username)
    }
  }

  async #applyRights(): Promise<void> {
    const { cluster, file } = this.#parts
    const { address } = this.broker
    const subjects = new Set(Object.keys({ ...this.#acl?.rights, ...this.#acl?.defaultRights }))
    for (const { what, part, policyType } of PERMISSION_KINDS)
      for (const [name, right] of this.#changedEntries(what, flatRights(this.#desired[part] ?? {}))) {
        const [subject] = splitRightKey(name)
        const isNew = !subjects.has(subject)
        await file.change(part, subject, () => putRight(cluster, address, { name, right, policyType, isNew }))
        subjects.add(subject)
        this.#markApplied(what, name)
      }
    for (const { what, policyType } of PERMISSION_KINDS)
      for (const name of this.#changedNames(what, 'delete')) {
        await deleteRight(cluster, address, name, policyType)
        this.#markApplied(what, name)
      }
  }
}

/** Sets a consumer group's per-topic data on a broker: read bans and request modes. */
export async function putTopicsOfGroup(
  cluster: Cluster,
  address: string,
  { group, wanted, now = NEW_GROUP }: { group: string; wanted: FileGroup; now?: FileGroup | undefined },
): Promise<void> {
  for (const topic of new Set([...now.unreadable, ...wanted.unreadable])) {
    const readable = !wanted.unreadable.includes(topic)
    if (readable === now.unreadable.includes(topic))
      await cluster.broker(address, RequestCode.UPDATE_AND_GET_GROUP_FORBIDDEN, { group, topic, readable })
  }
  for (const [topic, { mode, shareQueues }] of Object.entries(wanted.modes)) {
    const known = entryOf(now.modes, topic)
    if (known?.mode === mode && known.shareQueues === shareQueues) continue
    const body = encodeMessageRequestMode({
      topic,
      consumerGroup: group,
      mode,
      popShareQueueNum: shareQueues,
    })
    await cluster.broker(address, RequestCode.SET_MESSAGE_REQUEST_MODE, {}, body)
  }
}
