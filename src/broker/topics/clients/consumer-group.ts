import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import type { Contradiction } from '../../../protocol/body/consumer-connection.ts'
import type {
  ConsumeFromWhere,
  ConsumerData,
  ConsumeType,
  MessageModel,
} from '../../../protocol/body/heartbeat-data.ts'
import { isSystemGroup } from '../../../protocol/model/names.ts'
import type { SubscriptionData } from '../../../protocol/model/subscription-data.ts'
import type { ClientChannel } from './client-channel.ts'
import { contradictionsOf, type Declaration, subscriptionsText } from './contradictions.ts'

/** A client, identified by the connection that its heartbeats use. */
export interface Client {
  readonly clientId: string
  /** Id of its connection. */
  readonly connectionId: number
  /** The client's address, as `ip:port`. */
  readonly address: string
  /** Whether another broker relays this client's requests (`Peer.isRelayed`). Default: false. */
  readonly isRelayed?: boolean
  readonly language: number
  readonly version: number
  /** The client's version as text, such as `5.0.8`, if its protocol has no version number. */
  readonly versionText?: string
  /** The name of the client library, as `ClientKind` defines it. */
  readonly library?: string
  /** Undefined if clients need not log in. */
  readonly user?: string | undefined
  readonly channel: ClientChannel
}

/** Removes the relayed connections of clients that are in the list already. */
export function withoutRelayedCopies(all: readonly Client[]): Client[] {
  const direct = all.filter(({ isRelayed }) => !isRelayed)
  const ids = new Set(direct.map(({ clientId }) => clientId))
  const relayed = all.filter(({ clientId }) => !ids.has(clientId))
  return [...direct, ...new Map(relayed.map((client) => [client.clientId, client])).values()]
}

/** Client id prefix that sorts pop-only members last: the first member gets the retry queue, which pops skip. */
const POP_CLIENT_PREFIX = '~'

interface Member {
  client: Client
  declaration: Declaration
  heartbeatMs: number
}

/** Connected consumers of a group, and their subscriptions, as in RocketMQ's ConsumerGroupInfo. */
export class ConsumerGroup {
  readonly name: string
  /** Whether a gateway manages the members itself, as for a Kafka group (`ClientRegistry.manage`). */
  isManaged = false
  consumeType: ConsumeType
  messageModel: MessageModel
  consumeFromWhere: ConsumeFromWhere
  readonly #members = new Map<number, Member>()
  readonly #subscriptions = new Map<string, SubscriptionData>()
  readonly #hasRelays: boolean
  #clientIds: readonly string[] | undefined
  #hasRebalancingMembers: boolean | undefined

  /** @param hasRelays whether other brokers relay heartbeats, so that a client can have several connections */
  constructor(data: ConsumerData, hasRelays = false) {
    this.#hasRelays = hasRelays
    this.name = data.groupName
    this.consumeType = data.consumeType
    this.messageModel = data.messageModel
    this.consumeFromWhere = data.consumeFromWhere
  }

  get isEmpty(): boolean {
    return this.#members.size === 0
  }

  get isBroadcasting(): boolean {
    return this.messageModel === 'BROADCASTING'
  }

  /** The clients of all connections. With relays, a client can have several. */
  get connections(): Client[] {
    return Array.from(this.#members.values(), ({ client }) => client)
  }

  /** The distinct client ids by which members divide the queues. The array is cached until the members change. */
  get clientIds(): readonly string[] {
    this.#clientIds ??= [...new Set(this.clients.map((client) => this.listedIdOf(client)))]
    return this.#clientIds
  }

  /** Whether some members divide the queues among themselves. Others only pop: see `ClientChannel.popper`. */
  get hasRebalancingMembers(): boolean {
    this.#hasRebalancingMembers ??= this.connections.some(({ channel }) => !channel.popper)
    return this.#hasRebalancingMembers
  }

  /** Whether some members pull, and so read the group's retry topic. */
  get hasPullers(): boolean {
    return [...this.#members.values()].some(
      ({ client, declaration }) =>
        !this.isManaged && !client.channel.popper && declaration.consumeType !== 'CONSUME_POP',
    )
  }

  /** Returns the id of a member in `clientIds`. */
  listedIdOf({ channel, clientId }: Client): string {
    return channel.popper && this.hasRebalancingMembers ? POP_CLIENT_PREFIX + clientId : clientId
  }

  get clients(): Client[] {
    return this.#hasRelays ? withoutRelayedCopies(this.connections) : this.connections
  }

  /** Returns the conflicts between the members' settings. They matter because the group uses the last heartbeat's. */
  contradictions(nowMs: number): Contradiction[] {
    if (this.#members.size < 2 || this.isManaged || isSystemGroup(this.name)) return []
    return contradictionsOf([...this.#members.values()], nowMs)
  }

  /** Returns the topics and filters of the member on a connection, as a text for people. */
  subscriptionsTextOf(connectionId: number): string {
    const member = this.#members.get(connectionId)
    return member ? subscriptionsText(member.declaration) : ''
  }

  get subscriptions(): ReadonlyMap<string, SubscriptionData> {
    return this.#subscriptions
  }

  subscription(topic: string): SubscriptionData | undefined {
    return this.#subscriptions.get(topic)
  }

  /** Returns the group's client on a connection. */
  member(connectionId: number): Client | undefined {
    return this.#members.get(connectionId)?.client
  }

  hasMember(connectionId: number): boolean {
    return this.#members.has(connectionId)
  }

  /** Returns what the member on a connection has declared in its last heartbeat. */
  declarationOf(connectionId: number): Declaration | undefined {
    return this.#members.get(connectionId)?.declaration
  }

  /** Returns the time of the last heartbeat of the member on a connection. */
  heartbeatMsOf(connectionId: number): number | undefined {
    return this.#members.get(connectionId)?.heartbeatMs
  }

  /**
   * Adds or renews a member at its heartbeat.
   * @returns whether it is new
   */
  heartbeat(client: Client, declaration: Declaration, nowMs: number): boolean {
    this.consumeType = declaration.consumeType
    this.messageModel = declaration.messageModel
    this.consumeFromWhere = declaration.consumeFromWhere
    const isNew = this.member(client.connectionId)?.clientId !== client.clientId
    if (isNew) this.#membersChanged()
    this.#members.set(client.connectionId, { client, declaration, heartbeatMs: nowMs })
    return isNew
  }

  /** Renews a member that sends no heartbeats but is still connected. @param user replaces the member's user */
  renew(connectionId: number, nowMs: number, user?: string): void {
    const member = this.#members.get(connectionId)
    if (!member) return
    member.heartbeatMs = nowMs
    if (user !== undefined && user !== member.client.user) member.client = { ...member.client, user }
  }

  /** Called when the wall clock has jumped. Preserves the time since the last heartbeats. */
  clockSet(byMs: number): void {
    for (const member of this.#members.values()) member.heartbeatMs += byMs
  }

  /** Removes the member on a connection. @returns whether there was one */
  remove(connectionId: number): boolean {
    this.#membersChanged()
    return this.#members.delete(connectionId)
  }

  /** Returns the client on a connection if its last heartbeat is before `heartbeatMs`. */
  silentMember(connectionId: number, heartbeatMs: number): Client | undefined {
    const member = this.#members.get(connectionId)
    return member && member.heartbeatMs < heartbeatMs ? member.client : undefined
  }

  /**
   * Replaces the set of topics by that of the last heartbeat. Replaces the filter of a known topic
   * only by a newer one (docs/protocol/requests.md#clients).
   * @returns whether the set of topics has changed
   */
  *subscribing(subscriptions: readonly SubscriptionData[]): Steps<boolean> {
    let hasChanged = false
    const topics = new Set<string>()
    yield* forEachInSteps(subscriptions, (subscription) => {
      const known = this.#subscriptions.get(subscription.topic)
      topics.add(subscription.topic)
      if (!known) hasChanged = true
      if (!known || subscription.subVersion > known.subVersion)
        this.#subscriptions.set(subscription.topic, subscription)
    })
    yield* forEachInSteps(this.#subscriptions.keys(), (topic) => {
      if (!topics.has(topic)) hasChanged = this.#subscriptions.delete(topic)
    })
    return hasChanged
  }

  #membersChanged(): void {
    this.#clientIds = undefined
    this.#hasRebalancingMembers = undefined
  }
}
