import { subjectOf, usernameOf } from '../../auth/acl-table.ts'
import { pushAll } from '../../base/lists.ts'
import { ClientError } from '../../client/client-error.ts'
import { encodeMessageRequestMode } from '../../protocol/body/message-request-mode.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { encodeSubscriptionGroupList } from '../../protocol/model/subscription-group-config.ts'
import { encodeTopicConfigList } from '../../protocol/model/topic-config.ts'
import type { BrokerAddress, Cluster, Fields } from '../cluster/cluster.ts'
import { mapTogether, requestParts } from '../cluster/many-requests.ts'
import { type OrderedTopic, orderedTopics } from '../topics/queue-lists.ts'
import { putTopics } from '../topics/unread-queues.ts'
import {
  deleteRight,
  deleteUser,
  type FileAcl,
  flatRights,
  heldAcl,
  initialUserAt,
  partsOf,
  putRight,
  putUser,
} from './acl-file.ts'
import { type ClusterFile, isRefusal, type WantedCluster } from './cluster-file.ts'
import { type ApplyRules, type Change, changesOf } from './file-changes.ts'
import { entryOf, type Named } from './file-entries.ts'
import { type FileGroup, groupOfEntry, NEW_GROUP } from './group-entry.ts'
import { type Held, heldAt } from './held-state.ts'
import { isKafkaMember, withPresentQueues } from './partition-counts.ts'
import { topicOfEntry } from './topic-entry.ts'

const RIGHT_KINDS = [
  { what: 'right', part: 'rights', policyType: 'Custom' },
  { what: 'default right', part: 'defaultRights', policyType: 'Default' },
] as const

interface PlanParts {
  readonly cluster: Cluster
  readonly broker: BrokerAddress
  readonly file: WantedCluster
  readonly rules: ApplyRules
  /** The user who runs the command. */
  readonly caller: string | undefined
  /** Users that have only hashes. They stay within their broker name, so other servers need not have them. */
  readonly hashed: ReadonlySet<string>
  /** Whether it gets users and permissions from the catalogue, through another broker. Default: false. */
  readonly isRepresented?: boolean | undefined
  /** Whether the user has chosen this broker alone. */
  readonly isChosen: boolean
  /** Only for a slave or a NameServer: selects the changes of users and permissions. It gets no others. */
  readonly accepts?: (change: Change, username: string) => boolean
}

/** The changes that a file means for one broker. */
export class BrokerPlan {
  readonly changes: readonly Change[]
  readonly broker: BrokerAddress
  /** Whether the file lacks the caller or its permissions, which are never pruned. */
  readonly keepsCaller: boolean
  /**
   * The user of initAuthenticationUser, if the file lacks it. It is never pruned: the next start would
   * create it again, with the password of the settings.
   */
  readonly keptInitialUser: string | undefined
  /** Whether it is in a Kafka cluster that can span groups. Known only if there are `kafkaTopics`. */
  isKafkaMember = false
  readonly #made = new Set<string>()
  readonly #parts: PlanParts
  readonly #held: Held
  readonly #acl: FileAcl | undefined
  readonly #wanted: ClusterFile

  private constructor(
    parts: PlanParts,
    held: Held,
    acl: FileAcl | undefined,
    {
      foreign,
      initialUser,
      wanted,
    }: { foreign: readonly string[]; initialUser: string | undefined; wanted: ClusterFile },
  ) {
    this.#parts = parts
    this.#held = held
    this.#acl = acl
    const applies = (change: Change): boolean => {
      const { what, name } = change
      if (what === 'topic' || what === 'group') return !this.isUsersOnly
      if (parts.isRepresented) return false
      const username = what === 'user' ? name : usernameOf(partsOf(name)[0])
      return !foreign.includes(username) && (parts.accepts?.(change, username) ?? true)
    }
    this.#wanted = wanted
    this.broker = parts.broker
    const all = changesOf({ held, acl, wanted: this.#wanted }, parts.rules).filter(applies)
    const harmless = all.filter((change) => !this.#locksOut(change))
    const kept = harmless.find(
      ({ change, what, name }) => change === 'delete' && what === 'user' && name === initialUser,
    )
    this.changes = harmless.filter((change) => change !== kept)
    this.keepsCaller = harmless.length < all.length
    this.keptInitialUser = kept?.name
  }

  #locksOut({ change, what, name }: Change): boolean {
    const { caller } = this.#parts
    if (change !== 'delete' || caller === undefined || what === 'topic' || what === 'group') return false
    if (what === 'user') return name === caller
    // super users need no permissions
    return partsOf(name)[0] === subjectOf(caller) && entryOf(this.#acl?.users, caller)?.type !== 'Super'
  }

  get isUsersOnly(): boolean {
    return this.#parts.accepts !== undefined
  }

  /** The changes that `apply` has made so far. */
  get made(): Change[] {
    return this.changes.filter(({ what, name }) => this.#made.has(`${what} ${name}`))
  }

  /** The ordered topics that are new or changed. */
  get orderedTopics(): OrderedTopic[] {
    const configs = this.#entries('topic', this.#wanted.topics).map(([name, entry]) =>
      topicOfEntry(name, entry, undefined),
    )
    return orderedTopics(this.broker, configs, this.#held.configs)
  }

  /** Names of the topics that have settings of Kafka clients in the file, and are new or changed. */
  get kafkaTopics(): string[] {
    return this.#entries('topic', this.#wanted.topics).flatMap(([name, { kafka }]) => (kafka ? [name] : []))
  }

  #note(what: Change['what'], name: string): void {
    this.#made.add(`${what} ${name}`)
  }

  /**
   * Compares a broker with the file. Changes nothing.
   * @throws MqError invalidParameter with the place of a mistake; ClientError
   */
  static async of(parts: PlanParts, given?: Held): Promise<BrokerPlan> {
    const { cluster, broker, file } = parts
    const acl = file.hasAcl ? await heldAcl(cluster, broker.address) : undefined
    if (file.hasAcl && !acl)
      throw new ClientError(
        'notSupported',
        `${broker.brokerName} has no users and permissions: set authenticationEnabled and authorizationEnabled on it`,
      )
    const initialUser = acl && parts.rules.prune ? await initialUserAt(cluster, broker.address) : undefined
    const held = given ?? (await heldAt(cluster, broker.address))
    const foreign = [...parts.hashed].filter((name) => !entryOf(acl?.users, name))
    const assumed = foreign.map((name) => [name, { type: 'Normal', status: 'enable' }] as const)
    const known = acl && { ...acl, users: { ...acl.users, ...Object.fromEntries(assumed) } }
    const read = file.of(held, known, parts.rules.prune)
    const topics =
      parts.isChosen || parts.accepts
        ? read.topics
        : await withPresentQueues(cluster, broker.address, held, read.topics)
    const plan = new BrokerPlan(parts, held, acl, { foreign, initialUser, wanted: { ...read, topics } })
    plan.isKafkaMember = plan.kafkaTopics.length > 0 && (await isKafkaMember(cluster, broker.address))
    return plan
  }

  /** Like `of`, for only the users and permissions of a slave or a NameServer. */
  forUsersOf(broker: BrokerAddress, accepts: NonNullable<PlanParts['accepts']>): Promise<BrokerPlan> {
    return BrokerPlan.of({ ...this.#parts, broker, accepts, isRepresented: false }, this.#held)
  }

  /** Users whose password in the file has no effect: brokers do not return theirs for a comparison. */
  get keptPasswords(): string[] {
    const users = this.#parts.rules.setPasswords ? [] : Object.entries(this.#wanted.users ?? {})
    return users.flatMap(([name, { password }]) =>
      password && entryOf(this.#acl?.users, name) ? [name] : [],
    )
  }

  /**
   * Makes the changes. The caller comes last, as a change of it can lock this command out.
   * @returns notes for the user
   */
  async apply(): Promise<string[]> {
    const { cluster } = this.#parts
    const { address } = this.broker
    const notes = await this.#putTopics()
    await this.#putGroups()
    await mapTogether(this.#names('group', 'delete'), async (groupName) => {
      await cluster.broker(address, RequestCode.DELETE_SUBSCRIPTIONGROUP, { groupName, cleanOffset: false })
      this.#note('group', groupName)
    })
    pushAll(notes, await this.#deleteTopics())
    // permissions require their user
    await this.#putUsers('create')
    await this.#applyRights()
    for (const name of this.#names('user', 'delete')) {
      await deleteUser(cluster, address, name)
      this.#note('user', name)
    }
    await this.#putUsers('change')
    return notes
  }

  #names(what: Change['what'], ...kinds: readonly Change['change'][]): string[] {
    return this.changes
      .filter((each) => each.what === what && kinds.includes(each.change))
      .map(({ name }) => name)
  }

  /** Entries of the file that are new or changed. */
  #entries<Entry>(what: Change['what'], all: Named<Entry>): [string, Entry][] {
    const names = new Set(this.#names(what, 'create', 'change'))
    return Object.entries(all).filter(([name]) => names.has(name))
  }

  async #putTopics(): Promise<string[]> {
    const notes: string[] = []
    const configs = this.#entries('topic', this.#wanted.topics).map(
      ([name, entry]) => [name, topicOfEntry(name, entry, entryOf(this.#held.topics, name))] as const,
    )
    await this.#putAll('topics', configs, encodeTopicConfigList, async (list) => {
      pushAll(
        notes,
        await putTopics(this.#parts.cluster, this.broker, { configs: list, known: this.#held.configs }),
      )
    })
    return notes
  }

  async #deleteTopics(): Promise<string[]> {
    const { cluster } = this.#parts
    const routes: [number, Fields][] = []
    try {
      await mapTogether(this.#names('topic', 'delete'), async (topic) => {
        await cluster.broker(this.broker.address, RequestCode.DELETE_TOPIC_IN_BROKER, { topic })
        this.#note('topic', topic)
        routes.push([
          RequestCode.DELETE_TOPIC_IN_NAMESRV,
          { topic, clusterName: this.broker.cluster || undefined },
        ])
      })
    } catch (error) {
      // another run would not find these topics
      await cluster.cleanNamesrvs(routes)
      throw error
    }
    return cluster.cleanNamesrvs(routes)
  }

  async #putGroups(): Promise<void> {
    const { cluster, file } = this.#parts
    const entries = this.#entries('group', this.#wanted.groups)
    const configs = entries.map(
      ([name, entry]) => [name, groupOfEntry(name, entry, entryOf(this.#held.groups, name))] as const,
    )
    const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST
    await this.#putAll('groups', configs, encodeSubscriptionGroupList, (list) =>
      cluster.broker(this.broker.address, code, {}, encodeSubscriptionGroupList(list)),
    )
    await mapTogether(entries, ([name, entry]) =>
      file.change('groups', name, () =>
        putTopicsOfGroup(cluster, this.broker.address, {
          group: name,
          wanted: entry,
          now: entryOf(this.#held.groups, name),
        }),
      ),
    )
  }

  /**
   * Sends many entries in each request. If the broker refuses one, single requests show the entry.
   * Changes of attributes cannot be repeated, so they are single. New entries of TernMQ are an
   * exception: it creates all of a request, or none.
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
      for (const [name] of entries) this.#note(part === 'topics' ? 'topic' : 'group', name)
    }
    const putSingle = (entry: Entry): Promise<void> =>
      this.#parts.file.change(part, entry[0], () => putEntries([entry]))
    const isNew = ([name]: Entry): boolean => this.#held.isTernmq && !Object.hasOwn(this.#held[part], name)
    const others = all.filter((entry) => !isNew(entry))
    for (const together of [all.filter(isNew), others.filter(([, { attributes }]) => attributes.size === 0)])
      for (const entries of requestParts(together, (some) => encode(configsOf(some))))
        try {
          await putEntries(entries)
        } catch (error) {
          if (!isRefusal(error)) throw error
          for (const entry of entries) await putSingle(entry)
        }
    await mapTogether(
      others.filter(([, { attributes }]) => attributes.size > 0),
      putSingle,
    )
  }

  async #putUsers(kind: 'create' | 'change'): Promise<void> {
    const { caller, cluster, file, rules } = this.#parts
    const isNew = kind === 'create'
    const names = this.#names('user', kind)
    for (const username of names.toSorted(
      (one, other) => Number(one === caller) - Number(other === caller),
    )) {
      const entry = entryOf(this.#wanted.users, username)
      if (!entry) continue
      const user = isNew || rules.setPasswords ? entry : { ...entry, password: undefined }
      await file.change('users', username, () =>
        putUser(cluster, this.broker.address, { username, user, isNew }),
      )
      this.#note('user', username)
    }
  }

  async #applyRights(): Promise<void> {
    const { cluster, file } = this.#parts
    const { address } = this.broker
    const subjects = new Set(Object.keys({ ...this.#acl?.rights, ...this.#acl?.defaultRights }))
    for (const { what, part, policyType } of RIGHT_KINDS)
      for (const [name, right] of this.#entries(what, flatRights(this.#wanted[part] ?? {}))) {
        const [subject] = partsOf(name)
        const isNew = !subjects.has(subject)
        await file.change(part, subject, () => putRight(cluster, address, { name, right, policyType, isNew }))
        subjects.add(subject)
        this.#note(what, name)
      }
    for (const { what, policyType } of RIGHT_KINDS)
      for (const name of this.#names(what, 'delete')) {
        await deleteRight(cluster, address, name, policyType)
        this.#note(what, name)
      }
  }
}

/** Sets what a broker stores about a group beside its settings: bans and request modes. */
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
