// MQTT 5.0 §3.8 to §3.11.
//
//     SUBSCRIBE          packetId:uint16  properties  (filter:text  options:byte)+
//     UNSUBSCRIBE        packetId:uint16  properties  (filter:text)+
//     SUBACK, UNSUBACK   packetId:uint16  properties  code:byte*
import { isShared } from '../../model/types/names.ts'
import type { FilterOptions } from '../../model/types/options.ts'
import type { Version } from './connect.ts'
import { type FieldReader, uint16 } from './fields.ts'
import { MqttError, malformedPacketError, protocolViolationError } from './mqtt-error.ts'
import { headerOf, type ProtocolLevel, packet } from './packets.ts'
import { propertiesField, propertiesIn } from './properties.ts'
import { qosIn } from './publish.ts'

const [NO_LOCAL, RETAIN_AS_PUBLISHED] = [4, 8]

/** The most filters in one packet, because a packet is handled within one turn. */
const FILTERS_MAX = 10_000

export interface Filter extends FilterOptions {
  readonly filter: string
}

/** Reads SUBSCRIBE's filters. An MQTT bridge always gets No Local and Retain As Published. @throws MqttError */
export function readSubscribe(reader: FieldReader, { isBridge, level }: Version): Filter[] {
  const { subscriptionId: identifier = 0 } = propertiesIn(reader, level, 'subscribe')
  return readFilters(reader, (filter) => {
    const options = reader.byte()
    const retainHandling = options >> 4
    if (options >> (level === 5 ? 6 : 2)) throw malformedPacketError('a subscription has reserved options')
    if (retainHandling === 3) throw protocolViolationError('there is no Retain Handling 3')
    if (options & NO_LOCAL && isShared(filter))
      throw protocolViolationError('a shared subscription has No Local')
    const isNoLocal = (options & NO_LOCAL) !== 0 || (isBridge && !isShared(filter))
    const keepsRetain = (options & RETAIN_AS_PUBLISHED) !== 0 || isBridge
    return { filter, qos: qosIn(options), isNoLocal, keepsRetain, retainHandling, identifier }
  })
}

/** Reads UNSUBSCRIBE after the packet id. @throws MqttError */
export function readUnsubscribe(reader: FieldReader, level: ProtocolLevel): string[] {
  propertiesIn(reader, level, 'unsubscribe')
  return readFilters(reader, (filter) => filter)
}

function readFilters<Item>(reader: FieldReader, itemOf: (filter: string) => Item): Item[] {
  const items: Item[] = []
  if (!reader.hasMore) throw protocolViolationError('the list of filters is empty')
  while (reader.hasMore)
    if (items.push(itemOf(reader.text())) > FILTERS_MAX)
      throw new MqttError('quotaExceeded', `a packet has more than ${FILTERS_MAX} filters`)
  return items
}

export function filterReply(
  type: number,
  level: ProtocolLevel,
  packetId: number,
  codes: readonly number[],
): Buffer {
  return packet(headerOf(type), uint16(packetId), propertiesField(level), Buffer.from(codes))
}
