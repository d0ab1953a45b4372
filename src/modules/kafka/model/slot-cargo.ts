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
 * repeated. The move makes their confirmed records, and the tables with `syncsAtOnce`, durable.
 * After an error, it tries again.
 */
export interface SlotCargo {
  /** Sent between groups. */
  readonly name: string
  /** Waits for work under way. The ids are no longer served, and their state must not change afterwards. */
  prepare?(moves: IdFilter): Promise<void> | void
  /** Changes nothing. It is read over several turns. */
  take(moves: IdFilter): Iterable<CargoRow>
  /** Stores a page of rows, which must not change until their ids are served. In a merge, an id can have state already. */
  give(rows: readonly CargoRow[], from: string): Promise<void> | void
  /** Forgets what only a coordinator needs. Called before `give`, and after each move, cancellation and start. */
  drop(moves: IdFilter): Promise<void> | void
}
