/** Why a `RaftNode` has ended. The store must then be closed, and reopened for the next node. */
export type NodeEndReason =
  /** The node lost its leadership, so its broker may have uncommitted state; or its engine and log no longer match. */
  | { readonly kind: 'outdated' }
  /** The leader has deleted the messages that this member needs next. */
  | { readonly kind: 'tooFarBehind' }
  /** The group has committed different messages from this log offset on. */
  | { readonly kind: 'diverged'; readonly logOffset: number }
  /** MqError storeUnreadable means that the commit log is damaged. */
  | { readonly kind: 'failed'; readonly error: unknown }
