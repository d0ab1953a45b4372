import { MqError } from '../../../base/errors.ts'
import { HeapBudget } from '../../../base/heap-budget.ts'
import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import type { ConsumerData, HeartbeatData } from '../../../protocol/body/heartbeat-data.ts'
import type { ListedClient } from '../../../protocol/model/listed-client.ts'
import type { SubscriptionData } from '../../../protocol/model/subscription-data.ts'
import { type Client, ConsumerGroup, withoutRelayedCopies } from './consumer-group.ts'
import { declarationOf } from './contradictions.ts'
import { LastSubscriptions } from './last-subscriptions.ts'

/**
 * Clients that send no heartbeat for this long are removed (ProducerManager and ConsumerManager
 * CHANNEL_EXPIRED_TIMEOUT).
 */
export const HEARTBEAT_TIMEOUT_MS = 120_000

/** Limits the memory that one connection can use (R20). An official client joins only a few groups. */
const GROUPS_PER_CONNECTION_MAX = 10_000
const SUBSCRIPTIONS_LENGTH_MAX = 16 * 1024 * 1024

/** Estimated heap bytes per group membership and per subscription character. A subscription adds 64 characters. */
const [MEMBER_BYTES, CHARACTER_BYTES] = [1024, 4]

/** Maximum length of names of groups and clients. */
const NAME_LENGTH_MAX = 1024

/** @throws MqError invalidParameter if a client id is too long to be stored */
export function checkClientId(clientId: string): void {
  if (clientId.length > NAME_LENGTH_MAX)
    throw new MqError(
      'invalidParameter',
      `a client id may have at most ${NAME_LENGTH_MAX} characters, got ${clientId.length}`,
    )
}

/** The producer and consumer groups of one connection. */
interface Membership {
  clientId: string
  /** By consumer group: the length of the subscriptions in characters. */
  readonly consumers: Map<string, number>
  readonly producers: Set<string>
  /** Total length of the connection's subscriptions in characters. */
  length: number
}

interface Producer {
  client: Client
  heartbeatMs: number
}

interface ClientListSource {
  /** Lists a gateway's clients, over many turns. If the list can be cut, it begins with the client named `sought`. */
  readonly list: (sought: string) => Iterable<ListedClient>
  /** Counts clients that all have the same `protocol:LANGUAGE`, and are too many to be listed for that. */
  readonly total: (() => [kind: string, count: number]) | undefined
}

/** Called with a group whose consumers must rebalance. */
export type GroupChanged = (group: ConsumerGroup) => void

/**
 * Connected producers and consumers by group, from their heartbeats, as in RocketMQ's
 * ProducerManager and ConsumerManager. Has no clock: callers pass the time. Changed groups are
 * passed to `onGroupChanged`.
 */
export class ClientRegistry {
  /** Whether other brokers relay heartbeats, so that one client can have several connections. */
  readonly hasRelays: boolean
  /** Called for each group whose members or topics have changed, with the remaining members. */
  onGroupChanged: GroupChanged = () => undefined
  /** Called with the subscriptions of each heartbeat. */
  onSubscribed: ((group: string, subscriptions: readonly SubscriptionData[]) => Steps) | undefined
  /** Called when the last consumer of a group has left. */
  onGroupGone: (group: string) => void = () => undefined
  /** Called when a consumer unregisters from a group, before the other members are notified. */
  onUnregister: (group: string, clientId: string) => void = () => undefined
  readonly lastSubscriptions = new LastSubscriptions()
  readonly #consumerGroups = new Map<string, ConsumerGroup>()
  readonly #producerGroups = new Map<string, Map<number, Producer>>()
  /** Producers by client id, to which replies are sent. */
  readonly #producersById = new Map<string, Client>()
  readonly #clientListSources = new Set<ClientListSource>()
  /** Groups by connection, so that closing a connection does not require a search. */
  readonly #memberships = new Map<number, Membership>()
  readonly #memory: HeapBudget
  /** Estimated memory of all group memberships. */
  memoryBytes = 0

  constructor(memory: HeapBudget = new HeapBudget(), hasRelays = false) {
    this.hasRelays = hasRelays
    this.#memory = memory
  }

  /**
   * Handles a heartbeat.
   * @param mayConsume whether a group exists or may be created; other groups are skipped
   * @returns whether a client that omitted its subscriptions must send them
   * @throws MqError invalidParameter if the client id is too long, busy if a limit of the
   *   connection is exceeded
   */
  *takingHeartbeat(
    client: Client,
    data: HeartbeatData,
    nowMs: number,
    mayConsume: (data: ConsumerData) => boolean,
  ): Steps<boolean> {
    checkClientId(client.clientId)
    this.#updateClientId(this.#membershipOf(client.connectionId), client)
    let needsSubscriptions = false
    let refusal: MqError | undefined
    // Postpone an out-of-memory error, so that the client's existing memberships are still renewed.
    const refuse = (error: unknown): void => {
      if (!(error instanceof MqError) || error.kind !== 'outOfMemory') throw error
      refusal = error
    }
    for (const consumer of data.consumers) {
      yield
      if (!mayConsume(consumer)) continue
      const isMember = this.#consumerGroups.get(consumer.groupName)?.hasMember(client.connectionId) === true
      if (data.withoutSub && !isMember) needsSubscriptions = true
      try {
        yield* this.#registerConsumer(client, consumer, nowMs, data.withoutSub)
      } catch (error) {
        refuse(error)
        if (isMember) yield* this.#registerConsumer(client, consumer, nowMs, true)
      }
    }
    yield* forEachInSteps(data.producerGroups, (group) => {
      try {
        this.#registerProducer(group, client, nowMs)
      } catch (error) {
        refuse(error)
      }
    })
    if (refusal) throw refusal
    return needsSubscriptions
  }

  /**
   * Adds a Kafka group, whose members the gateway adds and removes itself, regardless of their connections. Its members
   * may subscribe to different topics. There must be no group of that name yet.
   */
  manage(data: ConsumerData): ConsumerGroup {
    const group = new ConsumerGroup(data)
    group.isManaged = true
    this.#consumerGroups.set(group.name, group)
    this.lastSubscriptions.forget(group.name)
    return group
  }

  /** Removes a group that `manage` has added. */
  release({ name }: ConsumerGroup): void {
    this.#consumerGroups.delete(name)
  }

  /** Called when a consumer unregisters from a group. */
  unregisterConsumer(group: string, connectionId: number): void {
    const membership = this.#memberships.get(connectionId)
    if (membership) this.#unaccountSubscriptions(membership, group)
    const member = this.#consumerGroups.get(group)?.member(connectionId)
    if (member) this.onUnregister(group, member.clientId)
    this.#removeConsumer(group, connectionId)
  }

  unregisterProducer(group: string, connectionId: number): void {
    if (this.#memberships.get(connectionId)?.producers.delete(group)) this.memoryBytes -= MEMBER_BYTES
    this.#removeProducer(group, connectionId)
  }

  /** Called when a connection is closed. Removes its client from all groups. */
  connectionClosed(connectionId: number): void {
    const membership = this.#memberships.get(connectionId)
    if (!membership) return
    this.#memberships.delete(connectionId)
    this.memoryBytes -= membershipBytes(membership)
    for (const group of membership.consumers.keys()) this.#removeConsumer(group, connectionId)
    for (const group of membership.producers) this.#removeProducer(group, connectionId)
  }

  /** Called when the wall clock has jumped. Preserves the time since the last heartbeats. */
  clockSet(byMs: number): void {
    for (const group of this.#consumerGroups.values()) group.clockSet(byMs)
    for (const producers of this.#producerGroups.values())
      for (const producer of producers.values()) producer.heartbeatMs += byMs
  }

  /** Removes clients whose heartbeats have stopped, and closes their connections. Each one is a step. */
  *expire(now: () => number): Steps {
    for (const [connectionId, membership] of this.#memberships) {
      const silent = this.#silentClient(connectionId, membership, now() - HEARTBEAT_TIMEOUT_MS)
      if (silent) {
        this.connectionClosed(connectionId)
        silent.channel.close()
      }
      yield
    }
  }

  /** Returns a connection's client if its last heartbeat for any of its groups is before `sinceMs`. */
  #silentClient(
    connectionId: number,
    { consumers, producers }: Membership,
    sinceMs: number,
  ): Client | undefined {
    for (const group of consumers.keys()) {
      const client = this.#consumerGroups.get(group)?.silentMember(connectionId, sinceMs)
      if (client) return client
    }
    for (const group of producers) {
      const producer = this.#producerGroups.get(group)?.get(connectionId)
      if (producer && producer.heartbeatMs < sinceMs) return producer.client
    }
    return undefined
  }

  /**
   * Adds the clients of a gateway that send no heartbeats to `ternmq client list`.
   * @param list called only when a tool asks
   * @returns a function that removes the source
   */
  addListSource(list: ClientListSource['list'], total?: ClientListSource['total']): () => void {
    const source = { list, total }
    this.#clientListSources.add(source)
    return () => void this.#clientListSources.delete(source)
  }

  get listSources(): ClientListSource[] {
    return [...this.#clientListSources]
  }

  consumerGroup(name: string): ConsumerGroup | undefined {
    return this.#consumerGroups.get(name)
  }

  get consumerGroups(): ConsumerGroup[] {
    return [...this.#consumerGroups.values()]
  }

  get producerGroupNames(): string[] {
    return [...this.#producerGroups.keys()]
  }

  /** Returns the producers of a group, with the time of their last heartbeat. */
  producers(group: string): readonly { readonly client: Client; readonly heartbeatMs: number }[] {
    return [...(this.#producerGroups.get(group)?.values() ?? [])]
  }

  /** Returns each producer of a group once: with relays, one producer has several connections. */
  producerClients(group: string): Client[] {
    const all = this.producers(group).map(({ client }) => client)
    return this.hasRelays ? withoutRelayedCopies(all) : all
  }

  /** Returns the producer with this client id, of any group. */
  producer(clientId: string): Client | undefined {
    return this.#producersById.get(clientId)
  }

  /** Returns the groups with a connected consumer that subscribes to the topic. */
  groupsSubscribedTo(topic: string): string[] {
    return this.consumerGroups
      .filter((group) => group.subscription(topic) !== undefined)
      .map(({ name }) => name)
  }

  #membershipOf(connectionId: number): Membership {
    const known = this.#memberships.get(connectionId)
    if (known) return known
    const made: Membership = { clientId: '', consumers: new Map(), producers: new Set(), length: 0 }
    this.#memberships.set(connectionId, made)
    return made
  }

  /** Removes the old client id of a connection if the client now uses another. */
  #updateClientId(membership: Membership, { clientId, connectionId }: Client): void {
    const before = membership.clientId
    membership.clientId = clientId
    if (before !== clientId && this.#producersById.get(before)?.connectionId === connectionId)
      this.#producersById.delete(before)
  }

  *#registerConsumer(
    client: Client,
    consumer: ConsumerData,
    nowMs: number,
    isWithoutSubscriptions: boolean,
  ): Steps {
    const { groupName, subscriptionDataSet } = consumer
    const before = this.#consumerGroups.get(groupName)?.declarationOf(client.connectionId)
    const declaration = yield* declarationOf(consumer, isWithoutSubscriptions ? before?.filters : undefined)
    // Kafka members may have joined the group during the yield.
    if (this.#consumerGroups.get(groupName)?.isManaged) return
    // Change the group and the membership without a yield, so that they agree if the client expires.
    const membership = this.#membershipOf(client.connectionId)
    if (!isWithoutSubscriptions || !membership.consumers.has(groupName))
      this.#accountSubscriptions(membership, consumer)
    const group = this.#consumerGroups.get(groupName) ?? new ConsumerGroup(consumer, this.hasRelays)
    this.#consumerGroups.set(groupName, group)
    const isNew = group.heartbeat(client, declaration, nowMs)
    const hasNewTopics = !isWithoutSubscriptions && (yield* group.subscribing(subscriptionDataSet))
    if (!isWithoutSubscriptions && this.onSubscribed) yield* this.onSubscribed(groupName, subscriptionDataSet)
    if (isNew || hasNewTopics) this.onGroupChanged(group)
  }

  #registerProducer(group: string, client: Client, nowMs: number): void {
    const membership = this.#membershipOf(client.connectionId)
    checkGroupLimits(membership, group)
    if (!membership.producers.has(group)) this.#chargeMemory(MEMBER_BYTES)
    const producers = this.#producerGroups.get(group) ?? new Map<number, Producer>()
    this.#producerGroups.set(group, producers.set(client.connectionId, { client, heartbeatMs: nowMs }))
    membership.producers.add(group)
    if (this.#mayReplyTo(client)) this.#producersById.set(client.clientId, client)
  }

  /** Whether this connection may get the client id's replies: only if no other IP address has that id. */
  #mayReplyTo({ address, clientId, connectionId }: Client): boolean {
    const known = this.#producersById.get(clientId)
    return !known || known.connectionId === connectionId || hostOf(known.address) === hostOf(address)
  }

  #removeConsumer(name: string, connectionId: number): void {
    const group = this.#consumerGroups.get(name)
    if (!group?.remove(connectionId)) return
    if (group.isEmpty) {
      this.#consumerGroups.delete(name)
      this.lastSubscriptions.remember(group)
      this.onGroupGone(name)
    }
    this.onGroupChanged(group)
  }

  #removeProducer(name: string, connectionId: number): void {
    const producers = this.#producerGroups.get(name)
    const client = producers?.get(connectionId)?.client
    producers?.delete(connectionId)
    const isGone = client && (this.#memberships.get(connectionId)?.producers.size ?? 0) === 0
    if (isGone && this.#producersById.get(client.clientId)?.connectionId === connectionId)
      this.#producersById.delete(client.clientId)
    if (producers?.size === 0) this.#producerGroups.delete(name)
  }

  /** Accounts for a consumer's subscriptions in the connection's limits. @throws MqError busy, outOfMemory */
  #accountSubscriptions(membership: Membership, { groupName, subscriptionDataSet }: ConsumerData): void {
    checkGroupLimits(membership, groupName)
    let length = 0
    for (const { topic, subString, tagsSet } of subscriptionDataSet) {
      length += 64 + topic.length + subString.length + tagsSet.length * 32
    }
    const before = membership.consumers.get(groupName)
    const total = membership.length - (before ?? 0) + length
    if (total > SUBSCRIPTIONS_LENGTH_MAX)
      throw new MqError(
        'busy',
        `the subscriptions of a connection may have at most ${SUBSCRIPTIONS_LENGTH_MAX} characters, got ${total}`,
      )
    this.#chargeMemory(
      (total - membership.length) * CHARACTER_BYTES + (before === undefined ? MEMBER_BYTES : 0),
    )
    membership.length = total
    membership.consumers.set(groupName, length)
  }

  #unaccountSubscriptions(membership: Membership, group: string): void {
    const before = membershipBytes(membership)
    membership.length -= membership.consumers.get(group) ?? 0
    membership.consumers.delete(group)
    this.memoryBytes += membershipBytes(membership) - before
  }

  #chargeMemory(bytes: number): void {
    if (bytes > 0) this.#memory.admit('consumers', bytes, { isTransient: true })
    this.memoryBytes += bytes
  }
}

function membershipBytes({ consumers, length, producers }: Membership): number {
  return (consumers.size + producers.size) * MEMBER_BYTES + length * CHARACTER_BYTES
}

/** Checks that a connection may join another group. @throws MqError busy, invalidParameter */
function checkGroupLimits({ consumers, producers }: Membership, group: string): void {
  if (group.length > NAME_LENGTH_MAX)
    throw new MqError(
      'invalidParameter',
      `a group name may have at most ${NAME_LENGTH_MAX} characters, got ${group.length}`,
    )
  if (consumers.has(group) || producers.has(group)) return
  if (consumers.size + producers.size >= GROUPS_PER_CONNECTION_MAX)
    throw new MqError('busy', `a connection may be in at most ${GROUPS_PER_CONNECTION_MAX} groups`)
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'))
}
