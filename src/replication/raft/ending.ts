/** Why a node has ended. Its store must be closed, and opened again for the next node. */
export type Ending =
  /** The node was the leader, so its broker may be ahead of the group. Or its engine no longer matches its log. */
  | { readonly kind: 'outdated' }
  /** The leader no longer has the messages that follow those here. */
  | { readonly kind: 'tooFarBehind' }
  /** Its group has committed other messages from this offset on. */
  | { readonly kind: 'diverged'; readonly logOffset: number }
  /** MqError storeUnreadable means that the commit log is damaged. */
  | { readonly kind: 'failed'; readonly error: unknown }
