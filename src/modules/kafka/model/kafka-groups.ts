import type { Clock } from '../../../base/host.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { ClientRegistry } from '../../../broker/topics/clients/client-registry.ts'
import type { GroupProtocol } from '../../../broker/topics/clients/group-claims.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { Slots } from './slots.ts'

/** The group protocol that a group's members use, named as in Kafka. */
export type GroupType = (typeof GROUP_TYPES)[number]

const GROUP_TYPES = ['classic', 'consumer', 'share'] as const

/** The stored state of a consumer group that Kafka clients use, as of when it was last stable or empty. */
export interface StoredKafkaGroup {
  /** The group protocol; omitted for `classic`. The other types require their format features. */
  readonly type?: GroupType | undefined
  /** Kafka's protocol type, such as `consumer` or `connect`. */
  readonly protocolType: string
  readonly generation: number
  /** Whether the group was created by a member that joined it. */
  readonly isAutoCreated: boolean
  /** The members' longest session timeout; 0 without members. Also set if another broker group has the members. */
  readonly sessionMs: number
  /** The members and their assignments, in base64. Only the gateway decodes them. */
  readonly members: string
  /** Set if a Kafka client created the group, so it may expire. Releases before 0.12.0 drop the expiry fields. */
  readonly expires?: true | undefined
  /** When the group was first found unused. `idleDigest` hashes its offsets at that time. */
  readonly idleSinceMs?: number | undefined
  readonly idleDigest?: string | undefined
}

export const NEW_KAFKA_GROUP: StoredKafkaGroup = {
  protocolType: '',
  generation: 0,
  isAutoCreated: false,
  sessionMs: 0,
  members: '',
}

export function readKafkaGroup(fields: JsonFields): StoredKafkaGroup {
  return {
    ...(fields.has('type') && { type: GROUP_TYPES.find((type) => type === fields.text('type')) }),
    protocolType: fields.text('protocolType'),
    generation: fields.integer('generation'),
    isAutoCreated: fields.flag('isAutoCreated'),
    sessionMs: fields.integer('sessionMs'),
    members: fields.text('members'),
    ...(fields.flag('expires', false) && { expires: true as const }),
    ...(fields.has('idleSinceMs') && {
      idleSinceMs: fields.integer('idleSinceMs'),
      idleDigest: fields.text('idleDigest'),
    }),
  }
}

type MemberAppend = Pick<StoredKafkaGroup, 'generation' | 'sessionMs' | 'members'>

/** The journal line `+GROUP LENGTH GENERATION SESSION_MS TEXT`: appends TEXT if `members` has that LENGTH. */
const APPEND_LINE = /^\+(\S+) (\d+) (\d+) (\d+) (.*)$/

class GroupTable extends KeyedTable<StoredKafkaGroup> {
  /** Appends member records to a group, and journals only those. Requires the format feature of the group's type. */
  extend(group: string, { generation, members, sessionMs }: MemberAppend): void {
    const line = `+${group} ${this.get(group)?.members.length ?? 0} ${generation} ${sessionMs} ${members}`
    this.replay(line)
    this.onChange(line)
  }

  override replay(line: string): void {
    const [, group, length, generation, sessionMs, text] = APPEND_LINE.exec(line) ?? []
    if (group === undefined) {
      super.replay(line)
      return
    }
    const stored = this.get(group)
    // Skip a line that does not match, because the table's file can be newer than the journal line.
    if (stored?.members.length !== Number(length) || stored.generation > Number(generation)) return
    const members = stored.members + text
    this.entries.set(group, {
      ...stored,
      generation: Number(generation),
      sessionMs: Number(sessionMs),
      members,
    })
  }
}

/** The stored consumer groups of Kafka clients. Their coordinator runs only at a broker with a Kafka port. */
export class KafkaGroups implements GroupProtocol {
  readonly protocol = 'Kafka'
  readonly scope = 'topic'
  /** The stored groups by name. A group gets its entry before its first member. */
  readonly table = new GroupTable({
    fileName: 'kafkaGroups.json',
    about: 'members and assignments of Kafka groups',
    journalKind: 'G',
    // Sync at once: after a crash, an older generation would let a former member commit a transaction again.
    syncsAtOnce: true,
    groupOf: 'key',
    codec: jsonEntries({
      read: readKafkaGroup,
      write: (group) => ({ ...group }),
    }),
  })
  readonly #clients: ClientRegistry
  readonly #clock: Clock
  readonly #slots: Slots
  #startedMs: number | undefined
  #onStart: (() => void) | undefined

  constructor(clients: ClientRegistry, clock: Clock, slots: Slots) {
    this.#clients = clients
    this.#clock = clock
    this.#slots = slots
  }

  /**
   * Called when the broker begins to work as a master or leader.
   * @param hasLost whether the end of the log may be lost. Members may have read it, and would skip new messages at the
   * same offsets. So they must rejoin, which returns them to the committed offsets
   */
  start(hasLost: boolean): void {
    if (hasLost) for (const [group, { members }] of this.table.all) if (members) this.dropMembers(group)
    this.#startedMs = this.#clock.monoMs()
    this.#onStart?.()
  }

  /** Runs the callback at `start`, or now if `start` was already called. */
  whenStarted(callback: () => void): void {
    if (this.#startedMs === undefined) this.#onStart = callback
    else callback()
  }

  clockSet(byMs: number): void {
    for (const [group, stored] of this.table.all)
      if (stored.idleSinceMs !== undefined)
        this.table.set(group, { ...stored, idleSinceMs: Math.round(stored.idleSinceMs + byMs) })
  }

  endIdle(group: string): void {
    const stored = this.table.get(group)
    if (stored?.idleSinceMs !== undefined)
      this.table.set(group, { ...stored, idleSinceMs: undefined, idleDigest: undefined })
  }

  /** Deletes a group's stored members, but keeps its generation. */
  dropMembers(group: string): void {
    const stored = this.table.get(group)
    if (stored) this.table.set(group, { ...stored, sessionMs: 0, members: '' })
  }

  /** Whether a group has members. After a start or slot move, stored ones count for one session timeout. */
  hasMembers(group: string): boolean {
    const online = this.#clients.consumerGroup(group)
    if (online) return online.isManaged
    const stored = this.table.get(group)
    if (!stored) return false
    if (this.#startedMs === undefined) return false
    // A group's session timeouts start only when its slot is served, so they do not run during a slot move.
    const sinceMs = stored.members
      ? Math.max(this.#startedMs, this.#slots.servedSinceMs(group))
      : this.#startedMs
    return this.#clock.monoMs() - sinceMs < stored.sessionMs
  }

  /** Creates the entry for a group that gets Kafka offsets without any member joining. */
  adopt(group: string): void {
    if (!this.table.get(group)) this.table.set(group, NEW_KAFKA_GROUP)
  }

  hasEntry(group: string): boolean {
    return this.table.get(group) !== undefined
  }
}
