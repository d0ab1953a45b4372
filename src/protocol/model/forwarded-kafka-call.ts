/** A request of a Kafka client that a follower or slave passes on to its leader or master. */
export interface ForwardedKafkaCall {
  /** `ip:port` of the client. */
  readonly address: string
  /** The user who has logged in. Empty without users. */
  readonly user: string
  /** Whether the client connected to `kafkaDirectPort`, the port for the brokers' own network. Default: false. */
  readonly isDirect?: boolean
  /** The client's whole Kafka request frame. */
  readonly frame: Buffer
  /** How long the sender waits for the response. */
  readonly timeoutMs: number
}
