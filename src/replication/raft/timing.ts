/** Interval of the one timer that drives a member. All other times of the group count its ticks. */
export const TICK_MS = 50

export function ticksOf(ms: number): number {
  return Math.ceil(ms / TICK_MS)
}

export const HEARTBEAT_TICKS = ticksOf(100)

/** A leader that pauses for 500 ms stays the leader, and one that has failed is replaced within 2 s. */
export const ELECTION_TICKS = { min: ticksOf(800), max: ticksOf(1300) } as const
