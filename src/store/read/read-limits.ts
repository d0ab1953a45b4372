/** Limits of one read (MessageStoreConfig maxTransfer... and similar; docs/protocol/requests.md#pull-limits). */
export interface ReadLimits {
  readonly hotCountMax: number
  readonly hotBytesMax: number
  readonly coldCountMax: number
  readonly coldBytesMax: number
  /** Distance from the log end beyond which a message counts as cold (on disk), so that the cold limits apply. */
  readonly hotDistanceBytes: number
  /** Whether the next block of the log is loaded before a reader needs it. Default: true. */
  readonly readsAhead?: boolean
}
