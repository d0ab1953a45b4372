import type { Channel } from '../channel/channel.ts'
import type { Fields, MethodName } from '../codec/methods.ts'

/** Later commands of the channel wait for a promise. */
export type Handled = Promise<void> | void

/** A handler that throws `busy` or `notWritable` before it returns must have changed nothing. It is called again. */
export type Handlers = { readonly [Name in MethodName]?: (channel: Channel, method: Fields<Name>) => Handled }

/** Replies when the changes are stored. With `nowait`, the next command follows at once. */
export function reply<Name extends MethodName>(
  channel: Channel,
  nowait: boolean,
  name: Name,
  fields?: Partial<Fields<Name>>,
): Handled {
  if (!nowait) return channel.stored().then(() => channel.send(name, fields))
}

/** Lets consumers get the earlier messages first, as they do in RabbitMQ. */
export function afterDeliveries(channel: Channel, nowait: boolean, handle: () => Handled): Handled {
  return after(channel, nowait ? undefined : channel.stored(), handle)
}

export function after(channel: Channel, wait: Promise<void> | undefined, handle: () => Handled): Handled {
  return wait ? wait.then(() => (channel.isOpen ? handle() : undefined)) : handle()
}

/** RabbitMQ removes line breaks from the names in declarations. */
export function stripped(name: string): string {
  return name.replace(/[\r\n]/g, '')
}
