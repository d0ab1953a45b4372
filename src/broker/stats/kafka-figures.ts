/** The requests of one of Kafka's calls. */
export interface CallFigures {
  readonly count: number
  /** Responses by the name of their first error. */
  readonly errors: ReadonlyMap<string, number>
}

/** The Kafka clients of this process, as the metrics see them. `server` connects the implementation. */
export interface KafkaFigures {
  readonly connectionCount: number
  /** By the name of the call. */
  readonly calls: ReadonlyMap<string, CallFigures>
}
