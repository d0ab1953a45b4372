/** Interval of the single timer that drives a Raft member. All other Raft timeouts count its ticks. */
export const TICK_MS = 50

export function ticksOf(ms: number): number {
  return Math.ceil(ms / TICK_MS)
}

export const HEARTBEAT_TICKS = ticksOf(100)

/** The election timeout. A leader survives a pause of 500 ms, and a failed leader is replaced within 2 s. */
const ELECTION_MS = { min: 800, max: 1300 } as const

/**
 * Scales a member's timeouts in proportion to the setting `raftElectionTimeoutMs`. Callers pass the unscaled value.
 * Heartbeat and report intervals are not scaled, so members with different settings work together.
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
