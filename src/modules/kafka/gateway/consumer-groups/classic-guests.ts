import { storedTopicOf } from '../../model/names.ts'
import { type ClassicGroup, declaredBy } from '../groups/classic-group.ts'
import {
  type Assigned,
  assignedPartitions,
  CONSUMER,
  encodeAssignment,
  hasUserData,
  ownedPartitions,
} from '../groups/consumer-protocol.ts'
import type { ClassicCalls } from '../groups/coordinated-group.ts'
import {
  type Claim,
  type Declared,
  type GroupError,
  type Identity,
  type JoinRequest,
  type JoinResult,
  refusedJoin,
  refusedSync,
  type SettledGroup,
  type SyncRequest,
  type SyncResult,
} from '../groups/group-requests.ts'
import { type ConsumerMember, isClassic, NEVER, type Subscription, savedMember } from './consumer-member.ts'
import { filtered, type Partitions, partitionsFrom } from './partition-sets.ts'
import type { ConsumerGroupOwner, Reconciler, SavedGroup } from './reconciler.ts'
import type { Roster } from './roster.ts'

/** The assignor of Kafka Streams, whose members cannot work with partitions alone. */
const STREAMS = 'stream'

/** librdkafka copies a member's user data into the assignments of this assignor, and does not read it there. */
const COOPERATIVE = 'cooperative-sticky'

type Topics = Pick<ConsumerGroupOwner, 'topicOf'>

/**
 * Serves classic members in a group of the consumer protocol. None of them leads, and each rebalances alone: JoinGroup
 * reports its partitions and returns its epoch as the generation, and SyncGroup returns its assignment.
 */
export class ClassicGuests implements ClassicCalls {
  readonly members: Roster
  readonly #reconciler: Reconciler

  constructor(reconciler: Reconciler) {
    this.#reconciler = reconciler
    this.members = reconciler.members
  }

  isNew(identity: Identity): boolean {
    return !this.members.find(identity)
  }

  join(request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void {
    answer(this.#join(request, nowMs))
  }

  sync(request: SyncRequest, nowMs: number, answer: (result: SyncResult) => void): void {
    const member = this.#current(request, nowMs)
    if (typeof member === 'string') answer(refusedSync(member))
    else {
      if (member.revoking.size === 0) member.dueMs = NEVER
      const protocol = request.protocol ?? protocolOf(member)
      answer({ error: 'NONE', protocolType: CONSUMER, protocol, assignment: this.#assignmentOf(member) })
    }
  }

  heartbeat(claim: Claim, nowMs: number): GroupError {
    const reconciler = this.#reconciler
    const member = this.#current(claim, nowMs)
    if (typeof member === 'string') return member
    reconciler.review(nowMs)
    reconciler.save()
    // a classic group has one generation for all members
    const isBehind = this.#areAlone && member.epoch < reconciler.targetEpoch
    if (!isBehind && !reconciler.canAdvance(member) && member.dueMs === NEVER) return 'NONE'
    member.dueMs = Math.min(member.dueMs, nowMs + member.declared.rebalanceTimeoutMs)
    return 'REBALANCE_IN_PROGRESS'
  }

  /** An admin removes members of both protocols in this way, static ones by their instance id alone. */
  leave(identity: Identity): GroupError {
    const member = identity.memberId === '' ? this.members.find(identity) : this.members.identify(identity)
    if (typeof member !== 'object') return member ?? 'UNKNOWN_MEMBER_ID'
    this.#reconciler.remove(member, 'left')
    this.#reconciler.save()
    return 'NONE'
  }

  asClassicGroup(): SettledGroup | undefined {
    const { epoch } = this.#reconciler
    const all = this.#areAlone ? this.members.all : []
    const [first] = all
    if (!first || all.some((member) => member.epoch !== epoch || member.dueMs !== NEVER)) return undefined
    const members = all.map((member) => ({ ...member, assignment: this.#assignmentOf(member) }))
    return { generation: epoch, protocolType: CONSUMER, protocol: protocolOf(first), leaderId: '', members }
  }

  get #areAlone(): boolean {
    return this.members.classicCount === this.members.size
  }

  #join(request: JoinRequest, nowMs: number): JoinResult {
    const reconciler = this.#reconciler
    const { asksForId, clientId, instanceId, memberId } = request
    const known = this.members.find(request)
    const owned = withIds(reconciler.owner, ownedPartitions(request.protocols))
    const error = this.#joinError(request, known, owned)
    if (error !== 'NONE') return refusedJoin(error, memberId)
    const id = memberId || reconciler.owner.newMemberId(instanceId ?? clientId)
    if (memberId === '' && instanceId === null && asksForId) return refusedJoin('MEMBER_ID_REQUIRED', id)
    const declared = subscriptionOf(declaredBy(request))
    const member = known?.id === id ? known : reconciler.add(id, declared, nowMs, known)
    reconciler.update(member, declared)
    reconciler.review(nowMs)
    reconciler.advance(member, owned, nowMs)
    reconciler.save()
    member.heardMs = nowMs
    if (member.revoking.size === 0) member.dueMs = nowMs + declared.rebalanceTimeoutMs
    return {
      ...refusedJoin('NONE', id),
      generation: member.epoch,
      protocolType: CONSUMER,
      protocol: protocolOf(member),
    }
  }

  #joinError(request: JoinRequest, known: ConsumerMember | undefined, owned: Partitions): GroupError {
    const { instanceId, memberId, protocols, protocolType } = request
    // they need a common assignor when the group becomes classic again
    const others = this.members.all.filter((member) => member !== known && isClassic(member))
    const isCommon = (name: string): boolean =>
      others.every(({ declared }) => declared.protocols.some((each) => each.name === name))
    if (protocolType !== CONSUMER || !protocols.some(({ name }) => name !== STREAMS && isCommon(name)))
      return 'INCONSISTENT_GROUP_PROTOCOL'
    if (memberId === '') return 'NONE'
    // a removed member must learn that its partitions are lost
    if (!known) return instanceId === null && owned.size === 0 ? 'NONE' : 'UNKNOWN_MEMBER_ID'
    if (known.id !== memberId) return 'FENCED_INSTANCE_ID'
    return isClassic(known) ? 'NONE' : 'UNKNOWN_MEMBER_ID'
  }

  #current(claim: Claim, nowMs: number): ConsumerMember | GroupError {
    const member = this.members.identify(claim)
    if (typeof member === 'string') return member
    if (!isClassic(member)) return 'UNKNOWN_MEMBER_ID'
    if (claim.generation !== member.epoch) return 'ILLEGAL_GENERATION'
    member.heardMs = nowMs
    return member
  }

  #assignmentOf({ assigned }: ConsumerMember): Buffer {
    return encodeAssignment(this.#reconciler.named(assigned))
  }
}

/** Converts a stable classic group. Undefined if its assignments are more than partitions. */
export function guestsFrom(group: ClassicGroup, topics: Topics): SavedGroup | undefined {
  const { generation: epoch, protocolType } = group
  const { all } = group.members
  const isPlain = group.protocol === COOPERATIVE || !all.some(({ assignment }) => hasUserData(assignment))
  if (protocolType !== CONSUMER || !isPlain) return undefined
  const taken = new Set<string>()
  const take = (named: Assigned): Partitions =>
    filtered(withIds(topics, named), (id, partition) => taken.size < taken.add(`${id} ${partition}`).size)
  const members = all.map(({ assignment, declared, id }) => ({
    ...savedMember(id, subscriptionOf(declared), epoch),
    assigned: take(assignedPartitions(CONSUMER, assignment)),
  }))
  // between the two rounds of a cooperative rebalance, members still read partitions that are in no assignment
  for (const member of members) member.revoking = take(ownedPartitions(member.declared.protocols))
  return { epoch, members }
}

function subscriptionOf(declared: Declared): Subscription {
  return { ...declared, rackId: null, names: declared.topics, pattern: '', assignor: null }
}

function protocolOf({ declared }: ConsumerMember): string | null {
  return declared.protocols[0]?.name ?? null
}

/** Leaves out what does not exist. */
function withIds(topics: Topics, named: Assigned): Partitions {
  return partitionsFrom(
    named.map(({ partitions, topic }) => {
      const { count = 0, id = '' } = topics.topicOf(storedTopicOf(topic) ?? '') ?? {}
      return [id, partitions.filter((partition) => partition >= 0 && partition < count)]
    }),
  )
}
