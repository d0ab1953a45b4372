/** An offset that a client has committed at a slave. */
export interface SlaveCommit {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly offset: number
  /** The offset reset count of the group and topic at the commit. Undefined if the broker does not count resets. */
  readonly resetCount?: number | undefined
}
