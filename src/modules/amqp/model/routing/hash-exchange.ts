import type { MessageProperties } from '../types/message-format.ts'
import { fieldOf, type Table, textOf, type Value } from '../types/table.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import type { Link } from './binding-graph.ts'
import type { ExchangeType, RoutingPass } from './exchange-type.ts'
import { itemsOf } from './small-set.ts'
import { fractionOf, hashOf } from './text-hash.ts'

const HASHABLE_PROPERTIES = new Map<Value | undefined, keyof MessageProperties>([
  ['correlation_id', 'correlationId'],
  ['message_id', 'messageId'],
  ['timestamp', 'timestamp'],
])

/**
 * The consistent-hash exchange, where a binding's key is its weight. Rendezvous hashing ignores the order of the
 * bindings, so restarts and leader changes do not reassign routing keys.
 */
export const HASH_EXCHANGE: ExchangeType = {
  argumentNames: ['hash-header', 'hash-property'],

  checkArguments({ 'hash-header': header, 'hash-property': property }) {
    if (header !== undefined && property !== undefined)
      throw invalidRequest('hash-header and hash-property are mutually exclusive')
    if (header !== undefined && typeof header !== 'string')
      throw invalidRequest('hash-header must be a string')
    if (property !== undefined && !HASHABLE_PROPERTIES.has(property))
      throw invalidRequest(`Unsupported property: ${valueText(property)}`)
  },

  checkBinding({ key }) {
    if (!/^[+-]?\d+$/.test(key)) throw invalidRequest(`The binding key must be an integer: <<"${key}">>`)
    if (Number(key) < 1) throw invalidRequest('The binding key must be greater than 0')
  },

  route(source, walk, table) {
    const hash = hashOf(valueText(hashedValue(walk, table) ?? ''))
    let best: Link | undefined
    let bestScore = 0
    for (const links of source.byKey.values())
      for (const link of itemsOf(links)) {
        const fraction = fractionOf(Math.imul(hash, 0x9e3779b1) ^ hashOf(link.destination.name))
        const score = Number(link.key) / -Math.log(fraction)
        if (score <= bestScore || link.destination.isDeleted) continue
        best = link
        bestScore = score
      }
    walk.follow(best)
  },
}

function hashedValue(walk: RoutingPass, table: Table): Value | undefined {
  const header = table['hash-header']
  if (typeof header === 'string') return fieldOf(walk.headers, header)
  const property = HASHABLE_PROPERTIES.get(table['hash-property'])
  return property ? walk.format.propertiesOf(walk.message)[property] : walk.message.key
}

function valueText(value: Value): string {
  return typeof value === 'string' ? value : textOf(value)
}
