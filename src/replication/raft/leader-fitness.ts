/**
 * How strongly each handicap counts against leading. Leadership moves only to a member with a lower weight, so
 * transfers cannot loop. Members send these numbers to each other, so they must keep their meaning.
 */
const HANDICAP_WEIGHTS = {
  /** The member could serve topics at once, but is still loading its queues. */
  loading: 5,
  wrongClock: 10,
  slowDisk: 20,
  /** The member lacks committed data, and its readers wait for the repair. */
  incomplete: 30,
  fullDisk: 40,
  stopping: 50,
  /** The member's log differs from the group's. */
  diverged: 100,
  /** The member's Raft group has been replaced, or another group holds its broker name. */
  fenced: 100,
} as const

/** A member whose unfitness weight reaches this never leads. Below it, it leads if no fitter member is elected. */
export const BARRED_WEIGHT = 100

/** A reason why a member should not lead. */
export interface Handicap {
  readonly kind: keyof typeof HANDICAP_WEIGHTS
  /** The problem and its remedy, worded to follow "n1 has a problem: ". */
  readonly text: string
}

/** Collects the reasons why this member should not lead. Elections, leader transfers and reports all use it. */
export class LeaderFitness {
  readonly #sources: (() => Handicap | undefined)[] = []

  /** Registers a source of reasons not to lead. It is called several times per tick, so it must be cheap. */
  add(source: () => Handicap | undefined): void {
    this.#sources.push(source)
  }

  /** The most serious reason why this member should not lead; undefined if there is none. */
  get handicap(): Handicap | undefined {
    let worst: Handicap | undefined
    for (const source of this.#sources) {
      const handicap = source()
      if (weightOf(handicap) > weightOf(worst)) worst = handicap
    }
    return worst
  }

  /** Whether this member's store lacks something that the group has committed. */
  get lacksData(): boolean {
    return this.#sources.some((source) => {
      const handicap = source()
      return handicap?.kind === 'incomplete' || weightOf(handicap) >= BARRED_WEIGHT
    })
  }

  /** How unfit this member is to lead: the weight of the most serious reason, or 0 if there is none. */
  get weight(): number {
    return weightOf(this.handicap)
  }
}

/** Whether a member this unfit to lead delays its election campaign, even if it knows no better candidate. */
export function isUnhealthy(weight: number): boolean {
  return weight > HANDICAP_WEIGHTS.loading
}

/** Whether a handicap is a normal part of starting or stopping, and needs no operator. */
export function isRoutine({ kind }: Handicap): boolean {
  return kind === 'loading' || kind === 'stopping'
}

/** Whether a leader with this handicap still handles all requests. */
export function isMild(handicap: Handicap): boolean {
  return weightOf(handicap) <= HANDICAP_WEIGHTS.slowDisk
}

/** Whether a member with this handicap still counts as ready, because it forwards its clients' requests. */
export function staysReady(handicap: Handicap): boolean {
  return weightOf(handicap) <= HANDICAP_WEIGHTS.incomplete
}

function weightOf(handicap: Handicap | undefined): number {
  return handicap ? HANDICAP_WEIGHTS[handicap.kind] : 0
}
