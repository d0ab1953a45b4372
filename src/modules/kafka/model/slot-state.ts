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
  /** Waits for work in progress. The ids are no longer served, and their state must not change afterwards. */
  prepare?(moves: IdFilter): Promise<void> | void
  /** Yields the state of the moving ids, without changing it. The result is read over several turns. */
  exportRows(moves: IdFilter): Iterable<SlotStateRow>
  /** Stores a page of rows, which must not change until their ids are served. In a merge, an id can have state already. */
  importRows(rows: readonly SlotStateRow[], from: string): Promise<void> | void
  /** Drops what only a coordinator needs. Called before `importRows`, and after each move, cancellation and start. */
  drop(moves: IdFilter): Promise<void> | void
}
