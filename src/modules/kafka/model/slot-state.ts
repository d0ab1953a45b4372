/** Whether a group name or transactional id belongs to the slots that are moving. */
export type IdFilter = (id: string) => boolean

export type SlotStateRow = {
  /** The stored name of a consumer group, or a transactional id. */
  readonly id: string
  /** The encoded state. Only the `SlotState` that wrote it can read it. */
  readonly text: string
}

/**
 * One kind of coordinator state that moves with its slots. The methods are called at a started leader, and each can be
 * repeated. The move makes their confirmed records, and tables with `syncsAtOnce`, durable. It retries after an error.
 */
export interface SlotState {
  /** Identifies this kind of state in calls between broker groups. */
  readonly name: string
  /** Waits for work in progress on the moving ids before their export. Their state must not change afterwards. */
  prepare?(moves: IdFilter): Promise<void> | void
  /** Yields the state of the moving ids, without changing it. The result is read over several turns. */
  exportRows(moves: IdFilter): Iterable<SlotStateRow>
  /** Imports moved state, which must not change until its ids are served. In a merge, ids can have state already. */
  importRows(rows: readonly SlotStateRow[], from: string): Promise<void> | void
  /** Drops the coordinator state of these ids. Called before an import, and after each move, cancellation and start. */
  drop(moves: IdFilter): Promise<void> | void
}
