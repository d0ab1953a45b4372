/**
 * How much each reason weighs against a leadership. A leader hands over only to a member of less weight, so
 * hand-overs end. Reports carry the weights, so they must keep their meaning.
 */
const WEIGHTS = {
  /** It could serve topics at once, but queues only later. */
  loading: 5,
  wrongClock: 10,
  slowDisk: 20,
  /** It lacks committed data, and its readers wait for the repair. */
  incomplete: 30,
  fullDisk: 40,
  stopping: 50,
  /** Its log differs from that of the group. */
  diverged: 100,
  /** Its group has been replaced, or another one has the name. */
  fenced: 100,
} as const

/** From this weight on, a member never leads. With less, it leads if no better one is elected. */
export const BARRED = 100

/** A reason why a member should not lead. */
export interface Handicap {
  readonly kind: keyof typeof WEIGHTS
  /** What is wrong, and what to do. It continues "n1 has a problem: ". */
  readonly text: string
}

/** Collects the reasons why this member should not lead. Elections, hand-overs and reports read only this. */
export class Fitness {
  readonly #sources: (() => Handicap | undefined)[] = []

  /** @param source called several times per tick, so it must be cheap */
  add(source: () => Handicap | undefined): void {
    this.#sources.push(source)
  }

  /** The heaviest reason; undefined if the member is fit. */
  get handicap(): Handicap | undefined {
    let worst: Handicap | undefined
    for (const source of this.#sources) {
      const handicap = source()
      if (weightOf(handicap) > weightOf(worst)) worst = handicap
    }
    return worst
  }

  /** Whether its store lacks something that the group has committed. */
  get lacksData(): boolean {
    return this.#sources.some((source) => {
      const handicap = source()
      return handicap?.kind === 'incomplete' || weightOf(handicap) >= BARRED
    })
  }

  /** 0 if the member is fit. */
  get weight(): number {
    return weightOf(this.handicap)
  }
}

/** Whether a member of this weight waits before it stands, even if it knows no better candidate. */
export function isUnhealthy(weight: number): boolean {
  return weight > WEIGHTS.loading
}

/** Whether a handicap is part of each start or stop, so that nobody needs to act. */
export function isRoutine({ kind }: Handicap): boolean {
  return kind === 'loading' || kind === 'stopping'
}

/** Whether a leader with this handicap still handles all requests. */
export function isMild(handicap: Handicap): boolean {
  return weightOf(handicap) <= WEIGHTS.slowDisk
}

/** Whether a member with this handicap is still ready for clients, because it passes their requests on. */
export function staysReady(handicap: Handicap): boolean {
  return weightOf(handicap) <= WEIGHTS.incomplete
}

function weightOf(handicap: Handicap | undefined): number {
  return handicap ? WEIGHTS[handicap.kind] : 0
}
