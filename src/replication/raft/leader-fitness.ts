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
  /** The member's group has been replaced, or another group has its name. */
  fenced: 100,
} as const

/** A member with this handicap weight or more never leads. With less, it leads if no better member is elected. */
export const BARRED_WEIGHT = 100

/** A reason why a member should not lead. */
export interface Handicap {
  readonly kind: keyof typeof HANDICAP_WEIGHTS
  /** The problem and its remedy, worded to follow "n1 has a problem: ". */
  readonly text: string
}

/** Collects the reasons why this member should not lead. The only source for elections, transfers and reports. */
export class LeaderFitness {
  readonly #sources: (() => Handicap | undefined)[] = []

  /** @param source called several times per tick, so it must be cheap */
  add(source: () => Handicap | undefined): void {
    this.#sources.push(source)
  }

  /** The handicap with the highest weight; undefined if the member is fit to lead. */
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

  /** The weight of the worst handicap; 0 if the member is fit to lead. */
  get weight(): number {
    return weightOf(this.handicap)
  }
}

/** Whether a member with this handicap weight delays its campaign, even if it knows no better candidate. */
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
