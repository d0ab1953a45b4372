/** An offset that a client has committed at a slave. */
export interface OwnCommit {
  readonly group: string
  readonly topic: string
  readonly queueId: number
  readonly offset: number
  /** The `resetCount` of the group and topic then. Undefined if the broker does not count resets. */
  readonly resetCount?: number | undefined
}
