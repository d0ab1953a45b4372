import { MqError } from '../base/errors.ts'
import type { Module } from '../modules/contract/module.ts'
import type { Protocol } from '../modules/contract/protocol.ts'
import { modules } from './modules.ts'

/** The order of protocols in the startup banner, the help and the port list. Unlisted protocols come last. */
const PROTOCOL_ORDER = ['rocketmq', 'grpc', 'kafka', 'amqp', 'amqpManagement', 'mqtt']

/** One of the protocols of the built-in modules, with the types of its settings. */
export type BuiltInProtocol = (typeof modules)[number]['protocols'][number]

export const protocols: readonly Protocol[] = protocolsOf(modules)

/** @throws MqError internal if a module precedes one that it uses */
export function protocolsOf(list: readonly Module[]): Protocol[] {
  for (const [index, { name, uses = [] }] of list.entries())
    for (const used of uses)
      if (!list.slice(0, index).includes(used))
        throw new MqError('internal', `module ${name} must follow module ${used.name}`)
  const rank = ({ name }: Protocol): number =>
    PROTOCOL_ORDER.includes(name) ? PROTOCOL_ORDER.indexOf(name) : PROTOCOL_ORDER.length
  return list.flatMap((each) => each.protocols).sort((one, other) => rank(one) - rank(other))
}
