/** Interval of the one timer that drives a member. All other times of the group count its ticks. */
export const TICK_MS = 50

export function ticksOf(ms: number): number {
  return Math.ceil(ms / TICK_MS)
}

export const HEARTBEAT_TICKS = ticksOf(100)

/** A leader that pauses for 500 ms stays the leader, and one that has failed is replaced within 2 s. */
const ELECTION_MS = { min: 800, max: 1300 } as const

/**
 * Scales the timeouts of a member with `raftElectionTimeoutMs`. Each is written as its value for the default.
 * Heartbeats and reports keep their pace, so members with different settings work together.
 */
export class Timing {
  readonly #factor: number

  constructor(electionTimeoutMs: number = ELECTION_MS.min) {
    this.#factor = electionTimeoutMs / ELECTION_MS.min
  }

  get electionTicks(): { readonly min: number; readonly max: number } {
    return { min: this.ticks(ELECTION_MS.min), max: this.ticks(ELECTION_MS.max) }
  }

  ms(defaultMs: number): number {
    return Math.round(defaultMs * this.#factor)
  }

  ticks(defaultMs: number): number {
    return ticksOf(this.ms(defaultMs))
  }
}
