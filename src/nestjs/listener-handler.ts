import { messageOf } from '../base/errors.ts'
import type { Handler } from '../client/consumer/handler-runner.ts'
import { Reject } from '../client/message/outcomes.ts'
import { isRequest } from '../client/message/reply.ts'
import type { Producer } from '../client/producer/producer.ts'
import { type Codec, json } from '../client/typed-topic.ts'
import { RocketContext } from './rocket-context.ts'
import type { ListenerMetadata } from './rocket-listener.ts'

/** Calls the method of a listener through Nest's guards, interceptors, pipes and filters. */
export type ListenerCall = (payload: unknown, context: RocketContext) => Promise<unknown>

/** Creates the consumer handler of a listener. */
export function listenerHandler(
  { options, replies }: ListenerMetadata,
  call: ListenerCall,
  producer: Producer,
): Handler {
  const codec: Codec<unknown> = options.codec ?? json()
  return async (message, context) => {
    let payload: unknown
    try {
      payload = await codec.decode(message)
    } catch (error) {
      throw new Reject(`message ${message.messageId}: ${messageOf(error)}`, { cause: error })
    }
    const result = await call(payload, new RocketContext(message, context))
    if (replies && isRequest(message)) await producer.reply(message, { body: codec.encode(result ?? null) })
  }
}
