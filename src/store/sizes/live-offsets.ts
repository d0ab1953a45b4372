/** Immutable snapshot of the live offsets of a queue whose records are deleted individually, in any order. */
export interface LiveOffsets {
  /** The first queue offset that can be live. All earlier offsets are dead. */
  readonly first: number
  has(offset: number): boolean
  countIn(from: number, end: number): number
}
