import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import { type GroupType, NEW_KAFKA_GROUP, type StoredKafkaGroup } from '../../model/kafka-groups.ts'
import type { CoordinatedGroup, GroupMember, LeaveReason } from './coordinated-group.ts'
import { ID_PREFIX_LENGTH_MAX, ListedMembers, type MemberParts } from './listed-members.ts'

/** Longest timer delay. Kafka Streams sets a rebalance timeout of 2^31 - 1 ms, which could overflow a timer. */
const TIMER_MS_MAX = 3_600_000

/** The fields of a stored group that depend on its type. */
export type StoredMembers = Pick<StoredKafkaGroup, 'protocolType' | 'generation' | 'sessionMs' | 'members'>

/** Plugs one group type (classic, consumer or share) into the coordinator. */
export interface GroupKind<Group extends CoordinatedGroup = CoordinatedGroup> {
  readonly type: GroupType
  /**
   * Builds the state machine, and lists its members in `live.listed`. `live.group` is not set yet.
   * @throws MqError if the stored members are unreadable
   */
  open(live: LiveGroup, stored: StoredKafkaGroup): Group
}

/** A loaded group that has members or expects some. It owns the group's timer, stored entry and logging. */
export class LiveGroup<Group extends CoordinatedGroup = CoordinatedGroup> {
  readonly parts: MemberParts
  readonly name: string
  readonly group: Group
  readonly listed: ListedMembers
  /** This group's memory as last added to the coordinator's total. */
  countedBytes = 0
  readonly #type: GroupType
  readonly #onTick: (live: LiveGroup) => void
  #timer: Timer | undefined
  #delayed: Timer | undefined
  #timerMs = Number.POSITIVE_INFINITY
  /** How many characters of member records may be appended before the whole group is rewritten. */
  #appendBudget = 0

  /** @param onTick called after each timer tick. It must call `arm` or `end` */
  constructor(parts: MemberParts, name: string, kind: GroupKind<Group>, onTick: (live: LiveGroup) => void) {
    this.parts = parts
    this.name = name
    this.#type = kind.type
    this.#onTick = onTick
    this.listed = new ListedMembers(parts, name)
    this.group = this.#restore(kind)
  }

  get nowMs(): number {
    return this.parts.broker.host.clock.monoMs()
  }

  is<Other extends CoordinatedGroup>(kind: GroupKind<Other>): this is LiveGroup<Other> {
    return kind.type === this.#type
  }

  newMemberId(prefix: string): string {
    const hex = this.parts.broker.host.random.bytes(16).toString('hex')
    const start = Buffer.from(prefix.slice(0, ID_PREFIX_LENGTH_MAX)).toString()
    return `${start}-${hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`
  }

  left(member: GroupMember, why: LeaveReason): void {
    this.listed.remove(member)
    const fields = { group: this.name, member: member.id, peer: member.declared.address, reason: why }
    if (why === 'left' || why === 'replaced')
      this.parts.log.debug(fields, 'a Kafka member has left its group')
    else
      this.parts.log.warn(fields, 'removed a Kafka member from its group, because it did not answer in time')
  }

  /** Calls back once after the delay, unless the group ends first. Calls in the meantime are ignored. */
  callOnceAfter(delayMs: number, callback: () => void): void {
    this.#delayed ??= this.parts.broker.host.clock.after(delayMs, () => {
      this.#delayed = undefined
      callback()
    })
  }

  /**
   * Stores the group. Must be called before any member sees a change.
   * @param type a different type converts the group, which must then be opened again
   */
  store(members: StoredMembers, type: GroupType = this.#type): void {
    const { table } = this.parts.state.kafkaGroups
    const { expires, isAutoCreated = false } = table.get(this.name) ?? {}
    table.set(this.name, { ...(type !== 'classic' && { type }), ...members, isAutoCreated, expires })
  }

  /**
   * Like `store`, but appends only the changed `MemberRecords`. Members change one by one, so storing all of them each
   * time would have quadratic cost.
   * @param changed has only the records of the changed members
   */
  storeChange(changed: StoredMembers, allRecords: () => string): void {
    this.#appendBudget -= changed.members.length
    if (this.#appendBudget > 0 && this.group.size > 0)
      this.parts.state.kafkaGroups.table.extend(this.name, changed)
    else {
      const members = allRecords()
      this.#appendBudget = members.length
      this.store({ ...changed, members })
    }
  }

  /** Sets the timer. Must be called after each change that can bring the next deadline forward. */
  arm(): void {
    const { clock } = this.parts.broker.host
    const nowMs = clock.monoMs()
    const dueMs = Math.min(this.group.deadlineMs, nowMs + TIMER_MS_MAX)
    if (dueMs >= this.#timerMs) return
    this.#timer?.cancel()
    this.#timerMs = dueMs
    this.#timer = clock.after(Math.max(Math.ceil(dueMs - nowMs), 0), () => {
      this.#timerMs = Number.POSITIVE_INFINITY
      this.group.tick(clock.monoMs())
      this.#onTick(this)
    })
  }

  /** Cancels the timers and refuses waiting requests. The stored entry stays unchanged. */
  end(): void {
    this.#timer?.cancel()
    this.#delayed?.cancel()
    this.listed.clear()
    this.group.refuseWaiting?.('NOT_COORDINATOR', this.nowMs)
  }

  #restore(kind: GroupKind<Group>): Group {
    const stored = this.parts.state.kafkaGroups.table.get(this.name) ?? NEW_KAFKA_GROUP
    try {
      if ((stored.type ?? 'classic') === kind.type) return kind.open(this, stored)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.parts.log.warn(
        { group: this.name, error: messageOf(error) },
        'the stored members of a Kafka group are unreadable; they will join again',
      )
    }
    return kind.open(this, { ...stored, members: '' })
  }
}
