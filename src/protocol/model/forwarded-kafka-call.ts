/** A request of a Kafka client that a follower or slave passes on to its leader or master. */
export interface ForwardedKafkaCall {
  /** `ip:port` of the client. */
  readonly address: string
  /** The user who has logged in. Empty without users. */
  readonly user: string
  /** Whether the client has connected to a `kafkaDirectPort`. Default: false. */
  readonly isDirect?: boolean
  /** The whole frame. */
  readonly frame: Buffer
  /** How long the sender waits for the response. */
  readonly timeoutMs: number
}
