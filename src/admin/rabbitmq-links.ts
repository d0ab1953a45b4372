/** The credentials and certificate authorities of the source of an import are not those of its target. */
export type Side = 'source' | 'target'

export interface Login {
  readonly user: string
  readonly password: string
}

/** Stores a batch of messages, and returns how many are durable. */
type BatchStore = (batch: Buffer) => Promise<{ count: number; refusal?: string }>

/** See `QueueMover`. */
export interface SourceHost {
  move(queue: string, store: BatchStore, shelter?: string): Promise<number>
  close(): Promise<void>
}

/** Clients for RabbitMQ's protocols. `server` implements them. */
export interface RabbitmqLinks {
  /** From the environment. */
  loginOf(side: Side): Login | undefined
  /** A GET, or with a body a POST. It follows no redirect. */
  request(
    side: Side,
    url: URL,
    login: Login,
    body?: Buffer,
  ): Promise<{ readonly status: number; readonly body: Buffer }>
  sourceHost(url: URL, login: Login, vhost: string): SourceHost
}
