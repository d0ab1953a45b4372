/** Whether an id is in the slots that move. */
export type IdFilter = (id: string) => boolean

export type CargoRow = {
  /** The stored name of a consumer group, or a transactional id. */
  readonly id: string
  /** Only its cargo reads it. */
  readonly text: string
}

/**
 * One kind of a coordinator's state, which moves with its slots. The calls come at a started leader, and each can be
 * repeated. The move makes their writes to tables and to the log durable. After an error, it tries again.
 */
export interface SlotCargo {
  /** Sent between groups. */
  readonly name: string
  /** Waits for work under way. The ids are no longer served, and their state must not change afterwards. */
  prepare?(moves: IdFilter): Promise<void> | void
  /** Changes nothing. It is read over several turns. */
  take(moves: IdFilter): Iterable<CargoRow>
  /** Stores some of the rows that the group `from` has taken. They must stay as they are until their ids are served. */
  give(rows: readonly CargoRow[], from: string): Promise<void> | void
  /** Forgets what only a coordinator needs. It ends a move at the source, and precedes `give` at the target. */
  drop(moves: IdFilter): Promise<void> | void
}
