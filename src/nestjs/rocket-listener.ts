import type { ConsumerOptions } from '../client/consumer/consumer-options.ts'
import type { Codec } from '../client/typed-topic.ts'

/** Options of a listener. They include those of a consumer of `ternmq/client`. */
export interface RocketListenerOptions extends Omit<ConsumerOptions, 'topic' | 'manualAck'> {
  /** One topic or several. */
  readonly topic: string | readonly string[]
  /** Converts message bodies to payloads. Messages with an invalid body go to the dead-letter queue. Default: JSON. */
  readonly codec?: Codec<unknown>
  /** Name of the connection. Default: `default`. */
  readonly connection?: string
}

/** The metadata that `@RocketListener` or `@RocketReply` attaches to a method. */
export interface ListenerMetadata {
  readonly options: RocketListenerOptions
  /** Whether the return value is sent as a reply if the sender expects one. */
  readonly replies: boolean
}

const metadataByMethod = new WeakMap<object, ListenerMetadata[]>()

/**
 * Calls a method of a provider for each message of the topics. If it throws, the message is
 * retried; `Reject` moves it to the dead-letter queue.
 */
export function RocketListener(options: RocketListenerOptions): MethodDecorator {
  return listenerDecorator({ options, replies: false })
}

/** As `RocketListener`. If the message was sent with `request`, the return value is sent as the reply. */
export function RocketReply(options: RocketListenerOptions): MethodDecorator {
  return listenerDecorator({ options, replies: true })
}

/** Returns the metadata of a method's listener decorators. */
export function listenerMetadataOf(method: object): readonly ListenerMetadata[] {
  return metadataByMethod.get(method) ?? []
}

function listenerDecorator(one: ListenerMetadata): MethodDecorator {
  return (_target, _name, descriptor) => {
    const method: unknown = descriptor.value
    if (typeof method !== 'function')
      throw new TypeError('@RocketListener and @RocketReply can only decorate methods')
    metadataByMethod.set(method, [...listenerMetadataOf(method), one])
  }
}
