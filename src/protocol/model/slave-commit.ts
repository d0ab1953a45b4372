/** An offset that a client has committed at a slave. */
export interface SlaveCommit {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly offset: number
  /** How often the group's offsets in this topic had been reset before the commit. Undefined if that is not counted. */
  readonly resetCount?: number | undefined
}
