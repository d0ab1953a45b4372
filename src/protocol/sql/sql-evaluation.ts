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

/** log2 of the number of value bytes that count as one evaluation step. */
const STEP_BYTES_SHIFT = 2

const NOT_LOOKED_UP = -2
const NONE = -1

const noProperties = new PropertyScan()

/** The message that an expression is evaluated for. One instance is reused for all messages. */
export class SqlEvaluation {
  properties = noProperties
  /** For each property name that was looked up so far, its index in the `PropertyScan`. */
  readonly #propertyIndexes: Int16Array
  readonly #names: readonly string[]
  #steps = 0

  /** @param names of the properties that the expression uses */
  constructor(names: readonly string[]) {
    this.#names = names
    this.#propertyIndexes = new Int16Array(names.length)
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
    this.#propertyIndexes.fill(NOT_LOOKED_UP)
    this.#steps = 0
  }

  /**
   * Looks up a property for one use of its value.
   * @param slot index of its name in `names`
   * @returns its index in `properties`, or -1 if the message does not have it
   */
  find(slot: number): number {
    if (this.isOutOfSteps) return NONE
    let index = this.#propertyIndexes[slot] as number
    if (index === NOT_LOOKED_UP) {
      index = this.properties.find(this.#names[slot] as string)
      this.#propertyIndexes[slot] = index
      this.#steps += this.properties.count
    }
    this.#steps += 1
    if (index >= 0)
      this.#steps += (this.properties.valueEnd(index) - this.properties.valueAt(index)) >> STEP_BYTES_SHIFT
    return index
  }
}
