import { DELAYED_TYPE, type ExchangeDefinition } from '../types/definitions.ts'
import type { Value } from '../types/table.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import type { Source } from './binding-graph.ts'
import type { ExchangeType, RoutingPass } from './exchange-type.ts'
import { HASH_EXCHANGE } from './hash-exchange.ts'
import { HEADERS_EXCHANGE } from './headers-exchange.ts'

const TYPES = new Map<Value | undefined, ExchangeType>([
  ['direct', { route: routeDirect }],
  ['fanout', { route: routeFanout }],
  ['topic', { route: routeTopic }],
  ['headers', HEADERS_EXCHANGE],
  ['x-consistent-hash', HASH_EXCHANGE],
])

export const EXCHANGE_TYPES: readonly string[] = [...TYPES.keys(), DELAYED_TYPE].map(String)

/** Returns the routing logic of an exchange. @throws HostError preconditionFailed if its type is unknown */
export function routingOf({ type, arguments: table }: ExchangeDefinition): ExchangeType {
  const routing = TYPES.get(type === DELAYED_TYPE ? table['x-delayed-type'] : type)
  if (routing) return routing
  if (type === DELAYED_TYPE)
    throw invalidRequest("Invalid argument, 'x-delayed-type' must be an existing exchange type")
  throw invalidRequest(`unknown exchange type '${type}'`)
}

function routeDirect({ byKey }: Source, walk: RoutingPass): void {
  walk.follow(byKey.get(walk.message.key))
  for (const key of walk.message.moreKeys) walk.follow(byKey.get(key))
}

function routeFanout({ byKey }: Source, walk: RoutingPass): void {
  for (const links of byKey.values()) walk.follow(links)
}

function routeTopic(source: Source, walk: RoutingPass): void {
  routeDirect(source, walk)
  followPatterns(source, walk, walk.message.key)
  for (const key of walk.message.moreKeys) followPatterns(source, walk, key)
}

function followPatterns({ byKey, patterns }: Source, walk: RoutingPass, key: string): void {
  if (!patterns) return
  patterns.search(key)
  for (let pattern = patterns.next(); pattern !== undefined; pattern = patterns.next())
    walk.follow(byKey.get(pattern))
}
