import { PropertyScan } from '../message/property-scan.ts'

/** Result of a condition: SQL's three truth values, or an evaluation error, which no operator can change. */
export const Truth = { FALSE: 0, TRUE: 1, NULL: 2, FAULT: 3 } as const
export type Truth = (typeof Truth)[keyof typeof Truth]

/** A condition as a function of the message. */
export type SqlTest = (message: SqlEvaluation) => Truth

/**
 * Maximum number of steps per evaluation. One step is a property lookup or 4 bytes of a value. A
 * hundred conditions on messages with a hundred properties need a tenth of it. Malicious
 * expressions on malicious messages are aborted after a millisecond or two.
 */
export const STEPS_MAX = 100_000

/** Number of bytes per step, as a shift. */
const STEP_BYTES_SHIFT = 2

const UNKNOWN = -2
const NONE = -1

const noProperties = new PropertyScan()

/** The message that an expression is evaluated for. One instance is reused for all messages. */
export class SqlEvaluation {
  properties = noProperties
  /** Index in the scan of each property that was looked up so far. */
  readonly #found: Int16Array
  readonly #names: readonly string[]
  #steps = 0

  /** @param names of the properties that the expression uses */
  constructor(names: readonly string[]) {
    this.#names = names
    this.#found = new Int16Array(names.length)
  }

  get steps(): number {
    return this.#steps
  }

  /** Whether the maximum number of steps was reached. The result is then invalid. */
  get isOutOfSteps(): boolean {
    return this.#steps > STEPS_MAX
  }

  begin(properties: PropertyScan): void {
    this.properties = properties
    this.#found.fill(UNKNOWN)
    this.#steps = 0
  }

  /**
   * Looks up a property for one use of its value.
   * @param slot index of its name in `names`
   * @returns its index in `properties`, or -1 if the message does not have it
   */
  find(slot: number): number {
    if (this.isOutOfSteps) return NONE
    let index = this.#found[slot] as number
    if (index === UNKNOWN) {
      index = this.properties.find(this.#names[slot] as string)
      this.#found[slot] = index
      this.#steps += this.properties.count
    }
    this.#steps += 1
    if (index >= 0)
      this.#steps += (this.properties.valueEnd(index) - this.properties.valueAt(index)) >> STEP_BYTES_SHIFT
    return index
  }
}
