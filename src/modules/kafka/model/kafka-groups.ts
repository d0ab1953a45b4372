import type { Clock } from '../../../base/host.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { ClientRegistry } from '../../../broker/topics/clients/client-registry.ts'
import type { GroupHolder } from '../../../broker/topics/clients/group-claims.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { Slots } from './slots.ts'

/** The protocol of a group's members, under Kafka's name. */
export type GroupType = (typeof GROUP_TYPES)[number]

const GROUP_TYPES = ['classic', 'consumer', 'share'] as const

/** A group that Kafka clients have joined or committed for, as it was when it was last stable or empty. */
export interface StoredKafkaGroup {
  /** Omitted for `classic`. The other types require their features. */
  readonly type?: GroupType | undefined
  /** `consumer`, `connect` ... */
  readonly protocolType: string
  readonly generation: number
  /** Whether a member has created it by joining. */
  readonly isAutoCreated: boolean
  /** The longest session of its members; 0 if it has none. It is also set if another broker group has the members. */
  readonly sessionMs: number
  /** Its members and their assignments, in base64. Only the gateway reads them. */
  readonly members: string
  /** Set if a Kafka client has created it. Programs before 0.12.0 drop this and the next fields, and the group then stays. */
  readonly expires?: true | undefined
  /** When it was first found unused, and a digest of its offsets at that time. */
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

type Extension = Pick<StoredKafkaGroup, 'generation' | 'sessionMs' | 'members'>

/** `+GROUP LENGTH GENERATION SESSION_MS TEXT`: appends to members of that length. */
const EXTENSION = /^\+(\S+) (\d+) (\d+) (\d+) (.*)$/

class GroupTable extends KeyedTable<StoredKafkaGroup> {
  /** Appends to the members of a group, and writes only that to the journal. Requires a feature of its type. */
  extend(group: string, { generation, members, sessionMs }: Extension): void {
    const line = `+${group} ${this.get(group)?.members.length ?? 0} ${generation} ${sessionMs} ${members}`
    this.replay(line)
    this.onChange(line)
  }

  override replay(line: string): void {
    const [, group, length, generation, sessionMs, text] = EXTENSION.exec(line) ?? []
    if (group === undefined) {
      super.replay(line)
      return
    }
    const stored = this.get(group)
    // the table's file can be newer than the line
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

/** The stored groups of Kafka clients. Their coordinator runs only with a Kafka port. */
export class KafkaGroups implements GroupHolder {
  readonly protocol = 'Kafka'
  readonly scope = 'topic'
  /** By the name of the group. A group has its entry before it has a member. */
  readonly table = new GroupTable({
    fileName: 'kafkaGroups.json',
    about: 'members and assignments of Kafka groups',
    journalKind: 'G',
    // an older generation would let a former member commit a transaction again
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
   * @param hasLost whether the end of the log may be lost. Members may have read it, and would skip the new messages with
   * its offsets. So they must join again, which returns them to the committed offsets
   */
  start(hasLost: boolean): void {
    if (hasLost) for (const [group, { members }] of this.table.all) if (members) this.dropMembers(group)
    this.#startedMs = this.#clock.monoMs()
    this.#onStart?.()
  }

  /** Calls back at `start`, or now if that has passed. */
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

  /** Forgets the stored members of a group. It keeps its generation. */
  dropMembers(group: string): void {
    const stored = this.table.get(group)
    if (stored) this.table.set(group, { ...stored, sessionMs: 0, members: '' })
  }

  /** After a start or a move, stored members count for one session, also before the gateway has restored them. */
  hasMembers(group: string): boolean {
    const online = this.#clients.consumerGroup(group)
    if (online) return online.isManaged
    const stored = this.table.get(group)
    if (!stored) return false
    if (this.#startedMs === undefined) return false
    // the sessions do not run while their slot moves
    const sinceMs = stored.members
      ? Math.max(this.#startedMs, this.#slots.servedSinceMs(group))
      : this.#startedMs
    return this.#clock.monoMs() - sinceMs < stored.sessionMs
  }

  /** Gives an entry to a group that gets offsets for Kafka clients without being joined. */
  adopt(group: string): void {
    if (!this.table.get(group)) this.table.set(group, NEW_KAFKA_GROUP)
  }

  knows(group: string): boolean {
    return this.table.get(group) !== undefined
  }
}
