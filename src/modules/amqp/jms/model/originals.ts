// The original destination of a message, which its properties keep.

import { parseName, unescaped } from '../../model/jms-message/address.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import type { Typed, TypedMap } from '../../model/jms-message/typed.ts'
import { ORIGINAL_ADDRESS, ORIGINAL_QUEUE } from '../../model/types/jms-format.ts'

/** The queues and topics of a composite destination. A search for the prefix `ORIGINAL_ADDRESS` finds both. */
const ORIGINAL_LIST = `${ORIGINAL_ADDRESS}ES`

/** Clients can set the property, and OpenWire's strings have at most 64 KiB. */
const LIST = /^(?:(?:queue|topic):\/\/[^,]{1,765}(?:,|$)){1,64}$/
const LIST_LENGTH_MAX = 20_000

/** Where a dead letter or the message of a composite destination was sent. Empty for other messages. */
export function originalsIn(properties: TypedMap): Destination[] {
  const [name, list] = [properties.get(ORIGINAL_ADDRESS), properties.get(ORIGINAL_LIST)]
  if (typeof name === 'string' && name.trim() !== '')
    return [{ kind: name === properties.get(ORIGINAL_QUEUE) ? 'queue' : 'topic', name }]
  if (typeof list !== 'string' || list.length > LIST_LENGTH_MAX || !LIST.test(list)) return []
  return list.split(',').flatMap((each) => (each ? parseName(unescaped(each)) : []))
}

/** The reverse of `originalsIn`. A message that TernMQ has delivered may have the properties already. */
export function keepOriginal(properties: Map<string, Typed>, { kind, name }: Destination): void {
  if (properties.has(ORIGINAL_ADDRESS) || properties.has(ORIGINAL_LIST)) return
  if (kind === 'queue' || kind === 'topic') properties.set(ORIGINAL_ADDRESS, name)
  if (kind === 'queue') properties.set(ORIGINAL_QUEUE, name)
}

export function compositeProperties(destinations: readonly Destination[]): TypedMap {
  const addresses = destinations.flatMap(({ kind, name }) =>
    kind === 'queue' || kind === 'topic' ? `${kind}://${name.replace(/[%,]/g, encodeURIComponent)}` : [],
  )
  return new Map([[ORIGINAL_LIST, addresses.join()]])
}
