import {
  type AssignmentProtocol,
  type GroupError,
  type JoinResult,
  type MemberDeclaration,
  type MemberIdentity,
  NO_BYTES,
  refusedJoin,
  refusedSync,
  type SyncResult,
} from './group-requests.ts'

/** Estimated memory of a member, without its strings. `PART_BYTES` is the same per protocol or topic entry. */
export const MEMBER_BYTES = 512
const PART_BYTES = 32

export class Member {
  readonly id: string
  declared: MemberDeclaration
  assignment: Buffer = NO_BYTES
  /** Time of the member's last request, or of the last response to it. */
  heardMs: number
  /** Whether the member has yet to send SyncGroup in this generation. */
  owesSync = false
  /** The callbacks that answer the member's waiting JoinGroup and SyncGroup requests. */
  joining: ((result: JoinResult) => void) | undefined
  syncing: ((result: SyncResult) => void) | undefined

  constructor(id: string, declared: MemberDeclaration, nowMs: number) {
    this.id = id
    this.declared = declared
    this.heardMs = nowMs
  }

  /** When the session expires. Never while the member waits for a response, as it then sends no heartbeats. */
  get expiresMs(): number {
    return this.joining || this.syncing
      ? Number.POSITIVE_INFINITY
      : this.heardMs + this.declared.sessionTimeoutMs
  }

  metadataFor(protocol: string | null): Buffer {
    return this.declared.protocols.find(({ name }) => name === protocol)?.metadata ?? NO_BYTES
  }

  answerJoin(result: JoinResult, nowMs: number): void {
    const answer = this.joining
    if (!answer) return
    this.joining = undefined
    this.heardMs = nowMs
    answer(result)
  }

  answerSync(result: SyncResult, nowMs: number): void {
    const answer = this.syncing
    if (!answer) return
    this.syncing = undefined
    this.heardMs = nowMs
    answer(result)
  }

  refuseWaiting(error: GroupError, nowMs: number): void {
    this.answerJoin(refusedJoin(error, this.id), nowMs)
    this.answerSync(refusedSync(error), nowMs)
  }
}

/** The members of one classic group, oldest first, and the assignment protocols that they have in common. */
export class MemberSet {
  /** Estimated memory of the members' declarations. */
  bytes = 0
  readonly #byId = new Map<string, Member>()
  readonly #byInstance = new Map<string, Member>()
  /** How many members support each protocol, by protocol name. */
  readonly #supportCounts = new Map<string, number>()

  get size(): number {
    return this.#byId.size
  }

  get all(): Member[] {
    return [...this.#byId.values()]
  }

  get(id: string): Member | undefined {
    return this.#byId.get(id)
  }

  /** Finds a static member by its instance id, whatever its member id is, and any other member by member id. */
  find({ instanceId, memberId }: MemberIdentity): Member | undefined {
    return instanceId === null ? this.#byId.get(memberId) : this.#byInstance.get(instanceId)
  }

  /** Returns the member that sent a request, or the error if the sender is not a current member. */
  identify(identity: MemberIdentity): Member | GroupError {
    const member = this.find(identity)
    if (!member) return 'UNKNOWN_MEMBER_ID'
    return member.id === identity.memberId ? member : 'FENCED_INSTANCE_ID'
  }

  add(member: Member): void {
    const { instanceId } = member.declared
    this.#byId.set(member.id, member)
    if (instanceId !== null) this.#byInstance.set(instanceId, member)
    this.#updateCounts(member.declared, 1)
  }

  delete(member: Member): void {
    const { instanceId } = member.declared
    this.#byId.delete(member.id)
    if (instanceId !== null) this.#byInstance.delete(instanceId)
    this.#updateCounts(member.declared, -1)
  }

  update(member: Member, declared: MemberDeclaration): void {
    this.#updateCounts(member.declared, -1)
    member.declared = { ...declared, instanceId: member.declared.instanceId }
    this.#updateCounts(member.declared, 1)
  }

  /** Whether one of these assignment protocols is supported by all members, ignoring the member `offering`. */
  accepts(protocols: readonly AssignmentProtocol[], offering: Member | undefined): boolean {
    const before = new Set(offering?.declared.protocols.map(({ name }) => name))
    const others = this.size - (offering ? 1 : 0)
    return protocols.some(
      ({ name }) => (this.#supportCounts.get(name) ?? 0) - (before.has(name) ? 1 : 0) === others,
    )
  }

  /** Picks the group's protocol: each member votes for its favourite among those that all members support. */
  chooseProtocol(current: string | null): string | null {
    const votes = new Map<string, number>(current === null ? [] : [[current, 0]])
    for (const { declared } of this.#byId.values()) {
      const vote = declared.protocols.find(({ name }) => this.#supportCounts.get(name) === this.size)
      if (vote) votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1)
    }
    let [chosen, most]: [string | null, number] = [null, 0]
    // In a tie the current protocol wins, because it is first in the map.
    for (const [name, count] of votes) if (count > most) [chosen, most] = [name, count]
    return chosen
  }

  #updateCounts(declared: MemberDeclaration, sign: 1 | -1): void {
    this.bytes += sign * declarationBytesOf(declared)
    for (const name of new Set(declared.protocols.map((protocol) => protocol.name))) {
      const count = (this.#supportCounts.get(name) ?? 0) + sign
      if (count === 0) this.#supportCounts.delete(name)
      else this.#supportCounts.set(name, count)
    }
  }
}

/** Estimates the memory of a member without its assignment. */
export function declarationBytesOf({ clientId, instanceId, protocols, topics }: MemberDeclaration): number {
  let bytes = MEMBER_BYTES + clientId.length + (instanceId?.length ?? 0) + topics.length * PART_BYTES
  for (const { metadata, name } of protocols) bytes += PART_BYTES + name.length + metadata.length
  return bytes
}

export function haveSameProtocols(one: MemberDeclaration, other: MemberDeclaration): boolean {
  return (
    one.protocols.length === other.protocols.length &&
    one.protocols.every(({ metadata, name }, at) => {
      const second = other.protocols[at]
      return name === second?.name && metadata.equals(second.metadata)
    })
  )
}

export function haveSameTopics(one: MemberDeclaration, other: MemberDeclaration): boolean {
  return (
    one.topics.length === other.topics.length && one.topics.every((name, at) => name === other.topics[at])
  )
}
