/**
 * Limits of one read (MessageStoreConfig maxTransfer... and similar;
 * docs/protocol/requests.md#pull-limits).
 */
export interface ReadLimits {
  readonly hotCountMax: number
  readonly hotBytesMax: number
  readonly coldCountMax: number
  readonly coldBytesMax: number
  /** Distance from the end of the log beyond which a message counts as cold. */
  readonly hotDistanceBytes: number
  /** Whether the next block of the log is loaded before a reader needs it. Default: true. */
  readonly readsAhead?: boolean
}
