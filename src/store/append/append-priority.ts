/** Which disk space reserves a store, or the majority of a Raft group, can still use while its disks are full. */
export interface SpaceReserves {
  readonly hasSomeSpace: boolean
  readonly hasSpareSpace: boolean
}

/** The disk space reserves of this machine, as `DiskWatch` reports them. */
export interface LocalSpaceReserves extends SpaceReserves {
  readonly isOnlyAboveLimit: boolean
  hasSpaceFor(step: 'timer' | 'routing'): boolean
}

interface SpaceRule {
  /** Whether this machine has enough disk space for the record, although it refuses ordinary messages. */
  readonly own: (space: LocalSpaceReserves) => boolean
  /** The disk space reserve that a Raft majority needs for the record. Default: the record gets no exception. */
  readonly group?: keyof SpaceReserves
}

/** The kinds of records that are still accepted on a full disk, and the space reserve that each may use. */
const SPACE_BY_PRIORITY = {
  /** A few small records that unblock consumers, such as the commit or abort marker of a transaction. */
  ending: { own: (space) => space.hasSomeSpace, group: 'hasSomeSpace' },
  /** Receipts, retries and dead letters, without which consumers could not drain a full broker. */
  consuming: { own: (space) => space.hasSpareSpace, group: 'hasSpareSpace' },
  /** A copy of a record that is still needed, written so that old log files can be deleted. */
  reclaiming: { own: (space) => space.isOnlyAboveLimit },
  /** Due timer messages, which keep using disk space until they are delivered to their topic and its queues. */
  timer: { own: (space) => space.hasSpaceFor('timer'), group: 'hasSpareSpace' },
  routing: { own: (space) => space.hasSpaceFor('routing'), group: 'hasSpareSpace' },
} as const satisfies Record<string, SpaceRule>

export type AppendPriority = keyof typeof SPACE_BY_PRIORITY

export function spaceRuleOf(priority: AppendPriority): SpaceRule {
  return SPACE_BY_PRIORITY[priority]
}
