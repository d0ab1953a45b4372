import { messageOf } from '../../../../base/errors.ts'
import { Scope } from '../../../../base/scope.ts'
import { array, int32, nullable, string, struct, type ValueOf } from '../codec/schema.ts'
import { ITEMS_MAX } from '../codec/wire-reader.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { OwnerLinks } from './owner-links.ts'
import { BATCH_BYTES_MAX, defineOwnerRequest, EMPTY_BODY, NO_GROUP } from './owner-requests.ts'

export const RENEWAL_MS = 1000

/** Maximum member lists sent to a broker group at once. It is small, because offset commits wait behind them. */
const ROUND_GROUPS_MAX = 64

const publishedMember = struct({
  id: string,
  declared: struct({
    instanceId: nullable(string),
    clientId: string,
    address: string,
    software: struct({ name: string, version: string }),
    topics: array(string),
  }),
  assigned: array(struct({ topic: string, partitions: array(int32) })),
})
const memberListUpdate = struct({ lease: string, sessionMs: int32, members: array(publishedMember) })

export type PublishedMember = ValueOf<typeof publishedMember>
export type MemberListUpdate = ValueOf<typeof memberListUpdate>

/** The request that replaces a consumer group's member list at another broker group. */
export const REPLACE_MEMBERS = defineOwnerRequest({
  name: 'note members',
  ask: memberListUpdate,
  answer: EMPTY_BODY,
  isSoft: true,
})

/**
 * The request that keeps the member lists sent to a broker group from expiring. The response has their count, the
 * groups that have RocketMQ members there, and how many renewals the coordinator may skip.
 */
export const RENEW_MEMBERS = defineOwnerRequest({
  name: 'renew members',
  ask: string,
  answer: struct({ count: int32, contested: array(string), skips: int32 }),
  isSoft: true,
})

interface Receiver {
  lease: string
  /** The groups whose member lists were sent under the current lease. `due` has those that must still be sent. */
  readonly sent: Set<string>
  readonly due: Set<string>
  skips: number
  isRenewalDue: boolean
  isBusy: boolean
}

/** The groups that this broker coordinates. */
interface CoordinatedGroups {
  names(): Iterable<string>
  membersOf(name: string): readonly PublishedMember[]
  evict(name: string, reason: string): void
}

/** Sends the member lists of this coordinator's groups to the other broker groups, for their `RemoteMembers`. */
export class MemberListPublisher {
  readonly #parts: GatewayParts
  readonly #owners: OwnerLinks
  readonly #groups: CoordinatedGroups
  readonly #scope: Scope
  readonly #receivers = new Map<string, Receiver>()
  #isRenewing = false

  constructor(parts: GatewayParts, owners: OwnerLinks, groups: CoordinatedGroups) {
    this.#parts = parts
    this.#owners = owners
    this.#groups = groups
    this.#scope = new Scope(parts.broker.host.clock)
    this.#scope.onClose(parts.state.peers.watch(() => this.#followPeers()))
    this.#followPeers()
  }

  changed(name: string): void {
    for (const [owner, receiver] of this.#receivers) {
      receiver.due.add(name)
      this.#wake(owner, receiver)
    }
  }

  /** Stops sending. The receivers keep the members for one session timeout, so the next leader can restore them. */
  stop(): void {
    this.#scope.close()
  }

  #followPeers(): void {
    const { others } = this.#owners
    for (const owner of this.#receivers.keys())
      if (!this.#parts.state.peers.has(owner)) this.#receivers.delete(owner)
    for (const owner of others) {
      if (this.#receivers.has(owner)) continue
      const receiver: Receiver = {
        lease: '',
        sent: new Set(),
        due: new Set(),
        skips: 0,
        isRenewalDue: false,
        isBusy: false,
      }
      this.#beginLease(receiver)
      this.#receivers.set(owner, receiver)
    }
    if (this.#isRenewing || others.length === 0) return
    this.#isRenewing = true
    this.#scope.every(RENEWAL_MS, () => {
      for (const [owner, receiver] of this.#receivers) {
        receiver.isRenewalDue = receiver.due.size > 0 || (receiver.sent.size > 0 && --receiver.skips < 0)
        if (receiver.isRenewalDue) this.#wake(owner, receiver)
      }
    })
  }

  /** Resends all member lists under a new lease id. Lists of the former lease expire unless they are replaced. */
  #beginLease(receiver: Receiver): void {
    receiver.lease = this.#parts.broker.host.random.bytes(8).toString('hex')
    receiver.sent.clear()
    for (const name of this.#groups.names()) receiver.due.add(name)
  }

  #wake(owner: string, receiver: Receiver): void {
    if (receiver.isBusy) return
    receiver.isBusy = true
    this.#scope.after(0, () => void this.#update(owner, receiver))
  }

  async #update(owner: string, receiver: Receiver): Promise<void> {
    try {
      while (!this.#scope.isClosed && (receiver.isRenewalDue || receiver.due.size > 0)) {
        await this.#sendRound(owner, receiver)
        if (receiver.isRenewalDue) await this.#renew(owner, receiver)
      }
    } catch (error) {
      // Debug level is enough: `OwnerLink` has logged a warning, and the next renewal tries again.
      this.#parts.log.debug({ owner, error: messageOf(error) }, 'could not send the members of Kafka groups')
    }
    receiver.isBusy = false
  }

  async #sendRound(owner: string, receiver: Receiver): Promise<void> {
    const names: string[] = []
    for (const name of receiver.due) if (names.push(name) === ROUND_GROUPS_MAX) break
    receiver.skips = 0
    const outcomes = await Promise.allSettled(names.map((name) => this.#send(owner, receiver, name)))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  async #send(owner: string, { due, lease, sent }: Receiver, name: string): Promise<void> {
    const { kafkaGroups, slots } = this.#parts.state
    due.delete(name)
    sent.delete(name)
    // Send nothing for a group that has moved: its members continue at the next coordinator.
    if (!slots.isServed(name)) return
    const members = withinLimit(this.#groups.membersOf(name))
    const sessionMs = kafkaGroups.table.get(name)?.sessionMs ?? 0
    try {
      await this.#owners.ask(owner, REPLACE_MEMBERS, name, { lease, sessionMs, members })
    } catch (error) {
      due.add(name)
      throw error
    }
    if (members.length > 0) sent.add(name)
  }

  async #renew(owner: string, receiver: Receiver): Promise<void> {
    receiver.isRenewalDue = false
    const { contested, count, skips } = await this.#owners.ask(owner, RENEW_MEMBERS, NO_GROUP, receiver.lease)
    receiver.skips = skips
    for (const name of contested) this.#groups.evict(name, `the group has RocketMQ members at ${owner}`)
    if (count !== receiver.sent.size) this.#beginLease(receiver)
  }
}

/** Drops the topics and partitions from a member list that is too large to send. They only serve statistics. */
function withinLimit(members: readonly PublishedMember[]): readonly PublishedMember[] {
  let [items, characters] = [0, 0]
  for (const { assigned, declared } of members) {
    items += 1 + declared.topics.length + assigned.length
    for (const topic of declared.topics) characters += topic.length
    for (const { partitions, topic } of assigned) {
      items += partitions.length
      characters += topic.length
    }
  }
  if (items <= ITEMS_MAX && characters <= BATCH_BYTES_MAX / 4) return members
  return members.map(({ declared, id }) => ({ id, declared: { ...declared, topics: [] }, assigned: [] }))
}
