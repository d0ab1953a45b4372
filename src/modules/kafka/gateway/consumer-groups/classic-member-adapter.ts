import { storedTopicOf } from '../../model/names.ts'
import { type ClassicGroup, declaredBy } from '../groups/classic-group.ts'
import {
  assignedPartitions,
  CONSUMER_PROTOCOL_TYPE,
  encodeAssignment,
  hasUserData,
  type NamedPartitions,
  ownedPartitions,
} from '../groups/consumer-protocol.ts'
import type { ClassicCalls } from '../groups/coordinated-group.ts'
import {
  type ClassicGroupSnapshot,
  type GenerationClaim,
  type GroupError,
  type JoinRequest,
  type JoinResult,
  type MemberDeclaration,
  type MemberIdentity,
  refusedJoin,
  refusedSync,
  type SyncRequest,
  type SyncResult,
} from '../groups/group-requests.ts'
import { type ConsumerMember, isClassic, NEVER, type Subscription, savedMember } from './consumer-member.ts'
import type { ConsumerMemberSet } from './consumer-member-set.ts'
import { filterPartitions, type Partitions, partitionsFrom } from './partition-sets.ts'
import type { ConsumerGroupOwner, Reconciler, SavedGroup } from './reconciler.ts'

/** The name of the Kafka Streams assignor, whose members need more than a partition list as their assignment. */
const STREAMS_ASSIGNOR = 'stream'

/** The assignor whose assignments may carry user data that can be dropped, because librdkafka never reads it. */
const COOPERATIVE_ASSIGNOR = 'cooperative-sticky'

type Topics = Pick<ConsumerGroupOwner, 'topicOf'>

/**
 * Serves classic-protocol members in a KIP-848 consumer group. None of them is the leader, and each rebalances alone:
 * JoinGroup reports its partitions and returns its epoch as the generation, and SyncGroup returns its assignment.
 */
export class ClassicMemberAdapter implements ClassicCalls {
  readonly members: ConsumerMemberSet
  readonly #reconciler: Reconciler

  constructor(reconciler: Reconciler) {
    this.#reconciler = reconciler
    this.members = reconciler.members
  }

  isNew(identity: MemberIdentity): boolean {
    return !this.members.find(identity)
  }

  join(request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void {
    answer(this.#join(request, nowMs))
  }

  sync(request: SyncRequest, nowMs: number, answer: (result: SyncResult) => void): void {
    const member = this.#validatedMember(request, nowMs)
    if (typeof member === 'string') answer(refusedSync(member))
    else {
      if (member.revoking.size === 0) member.dueMs = NEVER
      const protocol = request.protocol ?? protocolOf(member)
      answer({
        error: 'NONE',
        protocolType: CONSUMER_PROTOCOL_TYPE,
        protocol,
        assignment: this.#assignmentOf(member),
      })
    }
  }

  heartbeat(claim: GenerationClaim, nowMs: number): GroupError {
    const reconciler = this.#reconciler
    const member = this.#validatedMember(claim, nowMs)
    if (typeof member === 'string') return member
    reconciler.updateTargets(nowMs)
    reconciler.save()
    // If all members are classic, a lagging one must rejoin: a classic group has one generation for all.
    const isBehind = this.#areAllClassic && member.epoch < reconciler.targetEpoch
    if (!isBehind && !reconciler.canAdvance(member) && member.dueMs === NEVER) return 'NONE'
    member.dueMs = Math.min(member.dueMs, nowMs + member.declared.rebalanceTimeoutMs)
    return 'REBALANCE_IN_PROGRESS'
  }

  /** Removes a member. Admins use this for members of both protocols, naming static ones by instance id alone. */
  leave(identity: MemberIdentity): GroupError {
    const member = identity.memberId === '' ? this.members.find(identity) : this.members.identify(identity)
    if (typeof member !== 'object') return member ?? 'UNKNOWN_MEMBER_ID'
    this.#reconciler.remove(member, 'left')
    this.#reconciler.save()
    return 'NONE'
  }

  asClassicGroup(): ClassicGroupSnapshot | undefined {
    const { epoch } = this.#reconciler
    const all = this.#areAllClassic ? this.members.all : []
    const [first] = all
    if (!first || all.some((member) => member.epoch !== epoch || member.dueMs !== NEVER)) return undefined
    const members = all.map((member) => ({ ...member, assignment: this.#assignmentOf(member) }))
    return {
      generation: epoch,
      protocolType: CONSUMER_PROTOCOL_TYPE,
      protocol: protocolOf(first),
      leaderId: '',
      members,
    }
  }

  get #areAllClassic(): boolean {
    return this.members.classicCount === this.members.size
  }

  #join(request: JoinRequest, nowMs: number): JoinResult {
    const reconciler = this.#reconciler
    const { asksForId, clientId, instanceId, memberId } = request
    const known = this.members.find(request)
    const owned = partitionsByTopicId(reconciler.owner, ownedPartitions(request.protocols))
    const error = this.#joinError(request, known, owned)
    if (error !== 'NONE') return refusedJoin(error, memberId)
    const id = memberId || reconciler.owner.newMemberId(instanceId ?? clientId)
    if (memberId === '' && instanceId === null && asksForId) return refusedJoin('MEMBER_ID_REQUIRED', id)
    const declared = subscriptionOf(declaredBy(request))
    const member = known?.id === id ? known : reconciler.add(id, declared, nowMs, known)
    reconciler.update(member, declared)
    reconciler.updateTargets(nowMs)
    reconciler.advance(member, owned, nowMs)
    reconciler.save()
    member.heardMs = nowMs
    if (member.revoking.size === 0) member.dueMs = nowMs + declared.rebalanceTimeoutMs
    return {
      ...refusedJoin('NONE', id),
      generation: member.epoch,
      protocolType: CONSUMER_PROTOCOL_TYPE,
      protocol: protocolOf(member),
    }
  }

  #joinError(request: JoinRequest, known: ConsumerMember | undefined, owned: Partitions): GroupError {
    const { instanceId, memberId, protocols, protocolType } = request
    // Classic members must share an assignor, in case the group becomes classic again.
    const others = this.members.all.filter((member) => member !== known && isClassic(member))
    const isCommon = (name: string): boolean =>
      others.every(({ declared }) => declared.protocols.some((each) => each.name === name))
    if (
      protocolType !== CONSUMER_PROTOCOL_TYPE ||
      !protocols.some(({ name }) => name !== STREAMS_ASSIGNOR && isCommon(name))
    )
      return 'INCONSISTENT_GROUP_PROTOCOL'
    if (memberId === '') return 'NONE'
    // A removed member that still owns partitions gets an error, so that it learns that they are lost.
    if (!known) return instanceId === null && owned.size === 0 ? 'NONE' : 'UNKNOWN_MEMBER_ID'
    if (known.id !== memberId) return 'FENCED_INSTANCE_ID'
    return isClassic(known) ? 'NONE' : 'UNKNOWN_MEMBER_ID'
  }

  #validatedMember(claim: GenerationClaim, nowMs: number): ConsumerMember | GroupError {
    const member = this.members.identify(claim)
    if (typeof member === 'string') return member
    if (!isClassic(member)) return 'UNKNOWN_MEMBER_ID'
    if (claim.generation !== member.epoch) return 'ILLEGAL_GENERATION'
    member.heardMs = nowMs
    return member
  }

  #assignmentOf({ assigned }: ConsumerMember): Buffer {
    return encodeAssignment(this.#reconciler.withTopicNames(assigned))
  }
}

/** Converts a stable classic group to KIP-848 form. Undefined if its assignments hold more than partitions. */
export function convertClassicGroup(group: ClassicGroup, topics: Topics): SavedGroup | undefined {
  const { generation: epoch, protocolType } = group
  const { all } = group.members
  const isPlain =
    group.protocol === COOPERATIVE_ASSIGNOR || !all.some(({ assignment }) => hasUserData(assignment))
  if (protocolType !== CONSUMER_PROTOCOL_TYPE || !isPlain) return undefined
  const taken = new Set<string>()
  const take = (named: NamedPartitions): Partitions =>
    filterPartitions(
      partitionsByTopicId(topics, named),
      (id, partition) => taken.size < taken.add(`${id} ${partition}`).size,
    )
  const members = all.map(({ assignment, declared, id }) => ({
    ...savedMember(id, subscriptionOf(declared), epoch),
    assigned: take(assignedPartitions(CONSUMER_PROTOCOL_TYPE, assignment)),
  }))
  // Between the two rounds of a cooperative rebalance, members still read partitions that are in no assignment.
  for (const member of members) member.revoking = take(ownedPartitions(member.declared.protocols))
  return { epoch, members }
}

function subscriptionOf(declared: MemberDeclaration): Subscription {
  return { ...declared, rackId: null, names: declared.topics, pattern: '', assignor: null }
}

function protocolOf({ declared }: ConsumerMember): string | null {
  return declared.protocols[0]?.name ?? null
}

/** Converts partitions by topic name to partitions by topic id, omitting those that do not exist. */
function partitionsByTopicId(topics: Topics, named: NamedPartitions): Partitions {
  return partitionsFrom(
    named.map(({ partitions, topic }) => {
      const { count = 0, id = '' } = topics.topicOf(storedTopicOf(topic) ?? '') ?? {}
      return [id, partitions.filter((partition) => partition >= 0 && partition < count)]
    }),
  )
}
