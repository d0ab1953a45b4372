// Reads and writes the properties that keep a message's original destination.

import { parseName, unescaped } from '../../model/jms-message/address.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import type { JmsMap, JmsValue } from '../../model/jms-message/jms-value.ts'
import { ORIGINAL_ADDRESS, ORIGINAL_QUEUE } from '../../model/types/jms-format.ts'

/** The property that lists all destinations of a composite send. It shares its prefix with `ORIGINAL_ADDRESS`. */
const ORIGINAL_LIST = `${ORIGINAL_ADDRESS}ES`

/** Matches a valid destination list. Clients can set that property, and OpenWire strings are limited to 64 KiB. */
const DESTINATION_LIST = /^(?:(?:queue|topic):\/\/[^,]{1,765}(?:,|$)){1,64}$/
const LIST_LENGTH_MAX = 20_000

/** Returns the original destinations of a dead letter or a composite send. Empty for other messages. */
export function originalDestinationsIn(properties: JmsMap): Destination[] {
  const [name, list] = [properties.get(ORIGINAL_ADDRESS), properties.get(ORIGINAL_LIST)]
  if (typeof name === 'string' && name.trim() !== '')
    return [{ kind: name === properties.get(ORIGINAL_QUEUE) ? 'queue' : 'topic', name }]
  if (typeof list !== 'string' || list.length > LIST_LENGTH_MAX || !DESTINATION_LIST.test(list)) return []
  return list.split(',').flatMap((each) => (each ? parseName(unescaped(each)) : []))
}

/** Stores the original destination in the properties, unless an earlier TernMQ delivery has already set it. */
export function keepOriginal(properties: Map<string, JmsValue>, { kind, name }: Destination): void {
  if (properties.has(ORIGINAL_ADDRESS) || properties.has(ORIGINAL_LIST)) return
  if (kind === 'queue' || kind === 'topic') properties.set(ORIGINAL_ADDRESS, name)
  if (kind === 'queue') properties.set(ORIGINAL_QUEUE, name)
}

export function compositeProperties(destinations: readonly Destination[]): JmsMap {
  const addresses = destinations.flatMap(({ kind, name }) =>
    kind === 'queue' || kind === 'topic' ? `${kind}://${name.replace(/[%,]/g, encodeURIComponent)}` : [],
  )
  return new Map([[ORIGINAL_LIST, addresses.join()]])
}
