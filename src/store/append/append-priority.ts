/** What a store, or the majority of a Raft group, can still write on full disks. See `MessageStore`. */
export interface SpaceLeft {
  readonly hasSomeSpace: boolean
  readonly hasSpareSpace: boolean
}

/** The space of this machine. See `DiskWatch`. */
export interface OwnSpace extends SpaceLeft {
  readonly isOnlyAboveLimit: boolean
  hasSpaceFor(step: 'timer' | 'routing'): boolean
}

interface SpaceRule {
  /** Whether this machine takes the record although it refuses other messages. */
  readonly own: (space: OwnSpace) => boolean
  /** What the majority of a Raft group must have. Default: the group's refusal holds. */
  readonly group?: keyof SpaceLeft
}

/** The records that a full disk still takes, and the space that each kind may use. */
const SPACE_BY_PRIORITY = {
  /** A few small records that end what holds up consumers, such as the marker of a transaction. */
  ending: { own: (space) => space.hasSomeSpace, group: 'hasSomeSpace' },
  /** Receipts, retries and dead letters, without which consumers could not drain a full broker. */
  consuming: { own: (space) => space.hasSpareSpace, group: 'hasSpareSpace' },
  /** A copy that lets old files be deleted. */
  reclaiming: { own: (space) => space.isOnlyAboveLimit },
  /** Due messages, which hold their space until they are copied: first to their topic, then to its queues. */
  timer: { own: (space) => space.hasSpaceFor('timer'), group: 'hasSpareSpace' },
  routing: { own: (space) => space.hasSpaceFor('routing'), group: 'hasSpareSpace' },
} as const satisfies Record<string, SpaceRule>

export type AppendPriority = keyof typeof SPACE_BY_PRIORITY

export function spaceRuleOf(priority: AppendPriority): SpaceRule {
  return SPACE_BY_PRIORITY[priority]
}
