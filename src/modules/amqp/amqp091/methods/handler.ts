import type { Channel } from '../channel/channel.ts'
import type { Fields, MethodName } from '../codec/methods.ts'

/** A handler's result. If it is a promise, later commands of the channel wait for it. */
export type HandlerResult = Promise<void> | void

/** Handlers by method. One that synchronously throws `busy` or `notWritable` is retried, so it must change nothing. */
export type Handlers = {
  readonly [Name in MethodName]?: (channel: Channel, method: Fields<Name>) => HandlerResult
}

/** Replies when the changes are stored. With `nowait`, the next command follows at once. */
export function reply<Name extends MethodName>(
  channel: Channel,
  nowait: boolean,
  name: Name,
  fields?: Partial<Fields<Name>>,
): HandlerResult {
  if (!nowait) return channel.stored().then(() => channel.send(name, fields))
}

/** Runs `handle` after consumers were offered the messages published so far, as in RabbitMQ. */
export function afterDeliveries(
  channel: Channel,
  nowait: boolean,
  handle: () => HandlerResult,
): HandlerResult {
  return runAfter(channel, nowait ? undefined : channel.stored(), handle)
}

export function runAfter(
  channel: Channel,
  wait: Promise<void> | undefined,
  handle: () => HandlerResult,
): HandlerResult {
  return wait ? wait.then(() => (channel.isOpen ? handle() : undefined)) : handle()
}

/** Removes line breaks from a declared name, as RabbitMQ does. */
export function withoutLineBreaks(name: string): string {
  return name.replace(/[\r\n]/g, '')
}
