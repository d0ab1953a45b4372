// Reads and writes the fields of `attach` (AMQP 1.0 §2.7.3), with its source and target (§3.5).

import type { Verdict } from '../../jms/model/requests.ts'
import { JavaNumber } from '../../model/jms-message/jms-value.ts'
import { D } from '../codec/descriptors.ts'
import { NO_BYTES, NO_ITEMS, Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readEntries, readSymbols } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'
import { KIND_CAPABILITIES } from '../message/addresses.ts'
import { readState } from './delivery-state.ts'

export const DELAYED_DELIVERY = 'DELAYED_DELIVERY'
export const SHARED_SUBSCRIPTIONS = 'SHARED-SUBS'
/** The capability with which RabbitMQ's clients request direct reply-to. */
export const VOLATILE_QUEUE = 'rabbitmq:volatile-queue'

const CAPABILITIES = [...KIND_CAPABILITIES, 'shared', 'global', VOLATILE_QUEUE]
const LINK_CAPABILITIES = [DELAYED_DELIVERY, SHARED_SUBSCRIPTIONS]
const PRIORITY_PROPERTY = 'rabbitmq:priority'
const LIFETIME_POLICY_KEY = 'lifetime-policy'

/** Unsupported filters that are refused. If they were ignored, a consumer would take other consumers' messages. */
const REFUSED_FILTERS: readonly number[] = [
  ...[D.sqlFilter, D.propertiesFilter, D.applicationPropertiesFilter, D.xqueryFilter],
  ...[D.legacyAmqpDirectBinding, D.legacyAmqpTopicBinding, D.legacyAmqpHeadersBinding],
]

/** Logs a client request that the broker accepts but ignores. */
export type IgnoredRequestLogger = (request: string) => void

/** The `snd-settle-mode` in which the sender pre-settles all deliveries. */
export const SETTLED = 1
const SETTLE_MODE_MIXED = 2

export interface Terminus {
  readonly address: string | undefined
  /** The terminus durability. 0: not durable. */
  readonly durability: number
  readonly expiryPolicy: string | undefined
  readonly isDynamic: boolean
  /** The requested capabilities that the broker supports. */
  readonly capabilities: readonly string[]
  // Only a source terminus has the following fields; a target does not.
  readonly distribution?: string | undefined
  readonly filters?: Filters
  readonly defaultVerdict?: Verdict | undefined
  /** The encoded fields `default-outcome` and `outcomes`. */
  readonly outcomes?: readonly Buffer[]
}

/** The filters of a source, with the keys that the client chose. A reply lists only the filters in effect. */
interface Filters {
  selector?: { readonly key: string; readonly text: string } | undefined
  noLocalKey?: string | undefined
  refusedKey?: string
}

export interface Attach {
  readonly name: string
  readonly handle: number
  /** Whether the client is the receiver on this link. */
  readonly isReceiver: boolean
  readonly senderMode: number
  readonly receiverMode: number
  /** The client's terminus, still encoded. */
  readonly remote: Buffer
  /** The broker's terminus: the source if the client receives, else the target. */
  readonly terminus: Terminus | undefined
  readonly isCoordinator: boolean
  readonly deliveryCount: number
  /** The client's `max-message-size`. 0: no limit. */
  readonly messageBytesMax: number
  readonly isGlobal: boolean
  /** The link capabilities that the client desires and the broker supports. */
  readonly offered: readonly string[]
  readonly priority: number
  readonly bytes: number
}

export function readAttach(fields: Reader, logIgnored: IgnoredRequestLogger): Attach {
  const bytes = fields.end - fields.at
  const [name = '', handle, isReceiver] = [fields.text(), fields.integer(), fields.flag()]
  const [senderMode, receiverMode] = [fields.integer(SETTLE_MODE_MIXED), fields.integer(0)]
  const [source, target] = [fields.encoded(), fields.encoded()]
  const own = new Reader(isReceiver ? source : target)
  const kind = own.descriptor()
  const terminus =
    kind === (isReceiver ? D.source : D.target) ? readTerminus(own.list(), isReceiver, logIgnored) : undefined
  if (fields.map().hasMore) logIgnored('attach with unsettled deliveries')
  if (!isReceiver && receiverMode !== 0) logIgnored('rcv-settle-mode second at a sender')
  const [deliveryCount, messageBytesMax] = [fields.skip().integer(0), fields.integer(0)]
  const desired = supportedCapabilities(
    readSymbols(fields.skip()),
    [...LINK_CAPABILITIES, ...CAPABILITIES],
    logIgnored,
  )
  const properties = readEntries(fields.map())
  for (const key of properties.keys())
    if (key !== PRIORITY_PROPERTY && key !== 'paired') logIgnored(`link property ${key}`)
  const priority = properties.get(PRIORITY_PROPERTY)
  return {
    ...{
      bytes,
      name,
      handle,
      isReceiver,
      senderMode,
      receiverMode,
      terminus,
      deliveryCount,
      messageBytesMax,
    },
    remote: Buffer.from(isReceiver ? target : source),
    isCoordinator: kind === D.coordinator,
    isGlobal: (terminus?.capabilities ?? desired).includes('global'),
    offered: desired.filter((each) => LINK_CAPABILITIES.includes(each)),
    priority: Number(priority instanceof JavaNumber ? priority.value : priority) || 0,
  }
}

/** Returns the supported capabilities among the given ones, and logs the others. */
export function supportedCapabilities(
  given: readonly string[],
  supported: readonly string[],
  logIgnored: IgnoredRequestLogger,
): string[] {
  for (const each of given) if (!supported.includes(each)) logIgnored(`capability ${each}`)
  return supported.filter((each) => given.includes(each))
}

export function writeTerminus(writer: Writer, terminus: Terminus | undefined, isSource: boolean): Writer {
  if (!terminus) return writer.null()
  writer
    .list(isSource ? D.source : D.target)
    .text(terminus.address)
    .uint(terminus.durability)
  writer.symbol(terminus.expiryPolicy).uint(0).flag(terminus.isDynamic)
  if (terminus.isDynamic) writer.map().symbol(LIFETIME_POLICY_KEY).list(D.deleteOnClose).end().end()
  else writer.null()
  if (isSource) {
    writeFilters(writer.symbol(terminus.distribution), terminus.filters ?? {})
    for (const each of terminus.outcomes ?? [NO_BYTES, NO_BYTES]) writer.encoded(each)
  }
  return writer.symbols(terminus.capabilities).end()
}

function readTerminus(fields: Reader, isSource: boolean, logIgnored: IgnoredRequestLogger): Terminus {
  const [address, durability, expiryPolicy] = [fields.text(), fields.integer(0), fields.text()]
  if (fields.integer(0) > 0) logIgnored('timeout of a terminus')
  const isDynamic = fields.flag()
  for (const entries = fields.map(); entries.hasMore; ) {
    const [key, value] = [entries.text(), new Reader(entries.encoded())]
    if (key !== LIFETIME_POLICY_KEY || descriptorIn(value) !== D.deleteOnClose)
      logIgnored(`dynamic node property ${key}`)
  }
  const source = isSource ? fields : NO_ITEMS
  const [distribution, filters] = [source.text(), readFilters(source.map(), logIgnored)]
  const outcomes = [Buffer.from(source.encoded()), Buffer.from(source.encoded())]
  return {
    ...{ address, durability, expiryPolicy, isDynamic, distribution, filters, outcomes },
    defaultVerdict: readState(new Reader(outcomes[0])).verdict,
    capabilities: supportedCapabilities(readSymbols(fields), CAPABILITIES, logIgnored),
  }
}

function readFilters(entries: Reader, logIgnored: IgnoredRequestLogger): Filters {
  const filters: Filters = {}
  while (entries.hasMore) {
    const [key = '', value] = [entries.text(), new Reader(entries.encoded())]
    const kind = descriptorIn(value)
    if (kind === D.selectorFilter) filters.selector = { key, text: value.text() ?? '' }
    else if (kind === D.noLocalFilter) filters.noLocalKey = key
    else if (REFUSED_FILTERS.includes(kind)) filters.refusedKey = key
    else logIgnored(`filter ${key}`)
  }
  return filters
}

function descriptorIn(value: Reader): number {
  return value.peek() === T.described ? value.descriptor() : 0
}

function writeFilters(writer: Writer, { noLocalKey, selector }: Filters): Writer {
  if (!selector && noLocalKey === undefined) return writer.null()
  writer.map()
  if (selector) writer.symbol(selector.key).descriptor(D.selectorFilter).text(selector.text)
  if (noLocalKey !== undefined) writer.symbol(noLocalKey).list(D.noLocalFilter).end()
  return writer.end()
}
