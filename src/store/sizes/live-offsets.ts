/** Immutable snapshot of the live offsets of a queue whose records are deleted individually, in any order. */
export interface LiveOffsets {
  /** The lowest queue offset that may still be needed. All earlier records are deleted. */
  readonly first: number
  has(offset: number): boolean
  countIn(from: number, end: number): number
}
