import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { GroupMember } from './coordinated-group.ts'
import { ListedMembers, type MemberParts } from './listed-members.ts'
import { type MemberListUpdate, RENEW_MEMBERS, RENEWAL_MS, REPLACE_MEMBERS } from './member-list-publisher.ts'
import { adoptGroup } from './owned-offsets.ts'
import type { OwnerLinks } from './owner-links.ts'
import { warnOfRocketMqOnlyMessages } from './rocketmq-only-messages.ts'

/** A remote member list is kept for its longest session timeout after its last renewal, but at least this long. */
const KEPT_MS_MIN = 10_000

const SKIPPED_RENEWALS_MAX = 29

interface RemoteGroup {
  readonly notice: MemberListUpdate
  /** Time of the member list's last renewal, plus the time of the renewals that its coordinator may skip. */
  renewedMs: number
  /** The catalogue revision at which the member list was last applied. */
  revision: number
  readonly listed: ListedMembers
  /** The members by id. Empty while RocketMQ consumers use the group at this broker. */
  readonly members: Map<string, { -readonly [Field in keyof GroupMember]: GroupMember[Field] }>
}

/**
 * Lists the members of other coordinators as if they had joined here. So this broker refuses RocketMQ consumers and
 * offset resets for their groups, and shows the members in its reports.
 */
export class RemoteMembers {
  readonly #parts: MemberParts
  readonly #groups = new Map<string, RemoteGroup>()
  #timer: Timer | undefined

  constructor(parts: MemberParts, owners: OwnerLinks) {
    this.#parts = parts
    owners.serve(REPLACE_MEMBERS, (name, notice) => {
      if (notice.members.length === 0) this.drop(name)
      else if (!parts.state.slots.isServed(name)) this.#apply(name, this.#rememberGroup(name, notice))
      return {}
    })
    owners.serve(RENEW_MEMBERS, (_, lease) => this.#renew(lease))
  }

  /** Starts to expire the stored flags, from before this broker's start, that say a group has remote members. */
  start(): void {
    for (const [name, { members, sessionMs }] of this.#parts.state.kafkaGroups.table.all)
      if (sessionMs > 0 && members === '' && !this.#groups.has(name))
        this.#rememberGroup(name, { lease: '', sessionMs, members: [] })
  }

  membersOf(name: string): GroupMember[] {
    return [...(this.#groups.get(name)?.members.values() ?? [])]
  }

  drop(name: string): void {
    this.#groups.get(name)?.listed.clear()
    if (this.#groups.delete(name)) this.#storeHasMembersFlag(name, 0)
  }

  /** Drops the remote members of the groups that this broker now coordinates itself. */
  dropServed(): void {
    for (const name of this.#groups.keys()) if (this.#parts.state.slots.isServed(name)) this.drop(name)
  }

  stop(): void {
    this.#timer?.cancel()
    for (const { listed } of this.#groups.values()) listed.clear()
    this.#groups.clear()
  }

  #rememberGroup(name: string, notice: MemberListUpdate): RemoteGroup {
    const { catalogue, host } = this.#parts.broker
    const known = this.#groups.get(name) ?? {
      listed: new ListedMembers(this.#parts, name),
      members: new Map(),
    }
    const group = { ...known, notice, renewedMs: host.clock.monoMs(), revision: catalogue.applied }
    this.#groups.set(name, group)
    this.#armExpiryTimer()
    return group
  }

  #apply(name: string, { listed, members, notice }: RemoteGroup): void {
    const { clients } = this.#parts.broker
    if (members.size === 0 && clients.consumerGroup(name)) return
    if (members.size === 0) warnOfRocketMqOnlyMessages(this.#parts, name)
    const next = new Map(notice.members.map((member) => [member.id, member]))
    for (const [id, member] of members) if (!next.has(id) && members.delete(id)) listed.remove(member)
    for (const { declared, id } of notice.members) {
      const member = members.get(id) ?? { id, declared }
      member.declared = declared
      members.set(id, member)
      listed.registerMember(member)
    }
    if (this.#hasTopicOf(notice)) this.#registerGroup(name)
    listed.assigned((id) => next.get(id)?.assigned ?? [])
    this.#storeHasMembersFlag(name, notice.sessionMs)
  }

  #hasTopicOf({ members }: MemberListUpdate): boolean {
    const { topics } = this.#parts.broker
    return members.some(({ declared }) => declared.topics.some((topic) => topics.get(topic)))
  }

  #registerGroup(group: string): void {
    try {
      adoptGroup(this.#parts, group)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.#parts.log.warn({ group, reason: error.message }, 'refused a group to a Kafka client')
    }
  }

  /** Stores that a group has remote members. After a restart, the flag lasts until an update or a session timeout. */
  #storeHasMembersFlag(name: string, sessionMs: number): void {
    const { table } = this.#parts.state.kafkaGroups
    const stored = table.get(name)
    // Do not touch an entry with stored members: it belongs to a slot that is moving.
    if (stored?.members === '' && stored.sessionMs !== sessionMs) table.set(name, { ...stored, sessionMs })
  }

  #renew(lease: string): { count: number; contested: string[]; skips: number } {
    const { catalogue, host } = this.#parts.broker
    const leased = [...this.#groups].filter(([, { notice }]) => notice.lease === lease)
    const isOwner = leased.some(
      ([, { listed, notice }]) => listed.lacksPartitions || this.#hasTopicOf(notice),
    )
    // Let the coordinator skip renewals if no subscribed topic is here, so its load does not grow with the cluster.
    const skips = isOwner
      ? 0
      : Math.min(Math.max(this.#parts.state.peers.groups.length - 2, 0), SKIPPED_RENEWALS_MAX)
    const answer = { count: leased.length, contested: [] as string[], skips }
    for (const [name, group] of leased) {
      const { listed, members, revision } = group
      group.renewedMs = host.clock.monoMs() + skips * RENEWAL_MS
      group.revision = catalogue.applied
      // Apply the list again, because it can name topics that this broker did not know yet.
      if (members.size === 0 || (listed.lacksPartitions && revision !== catalogue.applied))
        this.#apply(name, group)
      if (members.size === 0) answer.contested.push(name)
      for (const member of members.values()) listed.recordHeartbeat(member)
    }
    return answer
  }

  #armExpiryTimer(): void {
    const { clock } = this.#parts.broker.host
    this.#timer ??= clock.after(RENEWAL_MS, () => {
      this.#timer = undefined
      for (const [name, { notice, renewedMs }] of this.#groups)
        if (clock.monoMs() - renewedMs > Math.max(notice.sessionMs, KEPT_MS_MIN)) this.drop(name)
      if (this.#groups.size > 0) this.#armExpiryTimer()
    })
  }
}
