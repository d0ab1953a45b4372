import {
  type Declared,
  type GroupError,
  type Identity,
  type JoinResult,
  NO_BYTES,
  type Protocol,
  refusedJoin,
  refusedSync,
  type SyncResult,
} from './group-requests.ts'

/** Memory of a member, and of a protocol or a topic, without their texts. */
export const MEMBER_BYTES = 512
const PART_BYTES = 32

export class Member {
  readonly id: string
  declared: Declared
  assignment: Buffer = NO_BYTES
  /** Time of the member's last request, or of the last response to it. */
  heardMs: number
  /** Whether it has not asked for the assignment of this generation yet. */
  owesSync = false
  /** Answer its waiting requests. */
  joining: ((result: JoinResult) => void) | undefined
  syncing: ((result: SyncResult) => void) | undefined

  constructor(id: string, declared: Declared, nowMs: number) {
    this.id = id
    this.declared = declared
    this.heardMs = nowMs
  }

  /** A member sends no heartbeats while it waits for an answer. */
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

/** The members of one group, oldest first, and the protocols that they have in common. */
export class MemberSet {
  /** Memory of what the members have declared. */
  bytes = 0
  readonly #byId = new Map<string, Member>()
  readonly #byInstance = new Map<string, Member>()
  /** Number of members by name of a protocol. */
  readonly #support = new Map<string, number>()

  get size(): number {
    return this.#byId.size
  }

  get all(): Member[] {
    return [...this.#byId.values()]
  }

  get(id: string): Member | undefined {
    return this.#byId.get(id)
  }

  /** A static member is found by its instance, whatever its id is now. */
  find({ instanceId, memberId }: Identity): Member | undefined {
    return instanceId === null ? this.#byId.get(memberId) : this.#byInstance.get(instanceId)
  }

  /** Returns the sender of a request, or why it is no member. */
  identify(identity: Identity): Member | GroupError {
    const member = this.find(identity)
    if (!member) return 'UNKNOWN_MEMBER_ID'
    return member.id === identity.memberId ? member : 'FENCED_INSTANCE_ID'
  }

  add(member: Member): void {
    const { instanceId } = member.declared
    this.#byId.set(member.id, member)
    if (instanceId !== null) this.#byInstance.set(instanceId, member)
    this.#count(member.declared, 1)
  }

  delete(member: Member): void {
    const { instanceId } = member.declared
    this.#byId.delete(member.id)
    if (instanceId !== null) this.#byInstance.delete(instanceId)
    this.#count(member.declared, -1)
  }

  update(member: Member, declared: Declared): void {
    this.#count(member.declared, -1)
    member.declared = { ...declared, instanceId: member.declared.instanceId }
    this.#count(member.declared, 1)
  }

  /** Whether one of these protocols is also supported by all members, except the one that offers them. */
  accepts(protocols: readonly Protocol[], offering: Member | undefined): boolean {
    const before = new Set(offering?.declared.protocols.map(({ name }) => name))
    const others = this.size - (offering ? 1 : 0)
    return protocols.some(
      ({ name }) => (this.#support.get(name) ?? 0) - (before.has(name) ? 1 : 0) === others,
    )
  }

  /** Each member votes for its favourite among the protocols that all support. */
  chooseProtocol(current: string | null): string | null {
    const votes = new Map<string, number>(current === null ? [] : [[current, 0]])
    for (const { declared } of this.#byId.values()) {
      const vote = declared.protocols.find(({ name }) => this.#support.get(name) === this.size)
      if (vote) votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1)
    }
    let [chosen, most]: [string | null, number] = [null, 0]
    // in a tie, the current one stays
    for (const [name, count] of votes) if (count > most) [chosen, most] = [name, count]
    return chosen
  }

  #count(declared: Declared, sign: 1 | -1): void {
    this.bytes += sign * bytesOf(declared)
    for (const name of new Set(declared.protocols.map((protocol) => protocol.name))) {
      const count = (this.#support.get(name) ?? 0) + sign
      if (count === 0) this.#support.delete(name)
      else this.#support.set(name, count)
    }
  }
}

/** Estimates the memory of a member without its assignment. */
export function bytesOf({ clientId, instanceId, protocols, topics }: Declared): number {
  let bytes = MEMBER_BYTES + clientId.length + (instanceId?.length ?? 0) + topics.length * PART_BYTES
  for (const { metadata, name } of protocols) bytes += PART_BYTES + name.length + metadata.length
  return bytes
}

export function haveSameProtocols(one: Declared, other: Declared): boolean {
  return (
    one.protocols.length === other.protocols.length &&
    one.protocols.every(({ metadata, name }, at) => {
      const second = other.protocols[at]
      return name === second?.name && metadata.equals(second.metadata)
    })
  )
}

export function haveSameTopics(one: Declared, other: Declared): boolean {
  return (
    one.topics.length === other.topics.length && one.topics.every((name, at) => name === other.topics[at])
  )
}
