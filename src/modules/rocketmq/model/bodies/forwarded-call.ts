/** A gRPC call that one broker has authorized, and forwards to the broker that has its queue or message. */
export interface ForwardedCall {
  /** The gRPC method name, such as `SendMessage`. */
  readonly method: string
  /** `ip:port` of the client. */
  readonly address: string
  /** The queue for the messages of a send; otherwise -1. */
  readonly queueId: number
  /** The request as protobuf. It may be as large as a message. */
  readonly body: Buffer
}
