/** The records that are alive in a queue whose records die singly, in any order. It never changes. */
export interface LiveOffsets {
  /** All earlier offsets are dead. */
  readonly first: number
  has(offset: number): boolean
  countIn(from: number, end: number): number
}
