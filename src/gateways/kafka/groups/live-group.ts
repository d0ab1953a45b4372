import type { Timer } from '../../../base/host.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ClassicGroup, type Departure, type GroupOwner, type SettledGroup } from './classic-group.ts'
import { ListedMembers, type MemberParts } from './listed-members.ts'
import type { Member } from './member-set.ts'
import { storedFormOf } from './stored-group.ts'

/** Client ids can be long, and a member id is in each request. */
const ID_PREFIX_LENGTH_MAX = 200

/** Timers have 31 bits, and Kafka Streams uses all of them for its rebalance timeout. */
const TIMER_MS_MAX = 3_600_000

/** A group that has members or expects some, with its timer, its entry in the table, and its log lines. */
export class LiveGroup implements GroupOwner {
  readonly name: string
  readonly group: ClassicGroup
  readonly listed: ListedMembers
  /** `group.bytes` as the coordinator has counted them. */
  countedBytes = 0
  readonly #parts: GatewayParts
  readonly #onTick: (live: LiveGroup) => void
  #timer: Timer | undefined
  #timerMs = Number.POSITIVE_INFINITY

  /** @param onTick must call `arm` or `end` */
  constructor(parts: MemberParts, name: string, stored: SettledGroup, onTick: (live: LiveGroup) => void) {
    this.#parts = parts
    this.name = name
    this.#onTick = onTick
    this.listed = new ListedMembers(parts, name)
    this.group = new ClassicGroup(this, parts.broker.host.clock.monoMs(), stored)
    for (const member of this.group.members.all) this.listed.put(member)
    this.listed.assigned(stored.protocolType)
  }

  get initialDelayMs(): number {
    return this.#parts.settings.kafkaInitialRebalanceDelayMs
  }

  newMemberId(prefix: string): string {
    const hex = this.#parts.broker.host.random.bytes(16).toString('hex')
    const start = Buffer.from(prefix.slice(0, ID_PREFIX_LENGTH_MAX)).toString()
    return `${start}-${hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`
  }

  joined(member: Member): void {
    this.listed.put(member)
  }

  left(member: Member, why: Departure): void {
    this.listed.remove(member)
    const fields = { group: this.name, member: member.id, peer: member.declared.address, reason: why }
    if (why === 'left' || why === 'replaced')
      this.#parts.log.debug(fields, 'a Kafka member has left its group')
    else
      this.#parts.log.warn(fields, 'removed a Kafka member from its group, because it did not answer in time')
  }

  settled(settled: SettledGroup): void {
    const { log } = this.#parts
    const { table } = this.#parts.state.kafkaGroups
    const { generation, members, protocol, protocolType, state } = this.group
    const { expires, isAutoCreated = false } = table.get(this.name) ?? {}
    table.set(this.name, { ...storedFormOf(settled, isAutoCreated), expires })
    if (state === 'CompletingRebalance') return
    if (members.size === 0) this.listed.clear()
    else this.listed.assigned(protocolType)
    log.info(
      { group: this.name, generation, members: members.size, protocol },
      'the members of a Kafka group have changed',
    )
  }

  /** Called after each change that can bring the next deadline forward. */
  arm(): void {
    const { clock } = this.#parts.broker.host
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

  /** Leaves the table as it is. */
  end(): void {
    this.#timer?.cancel()
    this.listed.clear()
    this.group.refuseWaiting('NOT_COORDINATOR', this.#parts.broker.host.clock.monoMs())
  }
}
