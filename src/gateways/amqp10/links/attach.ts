// The fields of `attach` (§2.7.3), with its source and target (§3.5).
import type { Verdict } from '../../jms/model/requests.ts'
import { D } from '../codec/descriptors.ts'
import { NO_ITEMS, Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readSymbols } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'
import { KIND_CAPABILITIES } from '../message/addresses.ts'
import { readState } from './delivery-state.ts'

const CAPABILITIES = [...KIND_CAPABILITIES, 'shared', 'global']

/** A value of `snd-settle-mode`. */
export const SETTLED = 1
const MIXED = 2

export interface Terminus {
  readonly address: string | undefined
  /** 0: none. */
  readonly durability: number
  readonly expiryPolicy: string | undefined
  readonly isDynamic: boolean
  /** Only those that the broker knows. */
  readonly capabilities: readonly string[]
  // only of a source
  readonly distribution?: string | undefined
  readonly filters?: Filters
  readonly defaultVerdict?: Verdict | undefined
}

/** A client chooses the keys. A reply has only the filters that apply. */
interface Filters {
  selector?: { readonly key: string; readonly text: string } | undefined
  noLocalKey?: string | undefined
}

export interface Attach {
  readonly name: string
  readonly handle: number
  /** Whether the client receives. */
  readonly isReceiver: boolean
  readonly senderMode: number
  readonly receiverMode: number
  /** The client's end, encoded. */
  readonly remote: Buffer
  /** The broker's end. */
  readonly terminus: Terminus | undefined
  readonly isCoordinator: boolean
  readonly deliveryCount: number
  /** 0: any size. */
  readonly messageBytesMax: number
  readonly isGlobal: boolean
  readonly bytes: number
}

export function readAttach(fields: Reader): Attach {
  const bytes = fields.end - fields.at
  const [name = '', handle, isReceiver] = [fields.text(), fields.integer(), fields.flag()]
  const [senderMode, receiverMode] = [fields.integer(MIXED), fields.integer(0)]
  const [source, target] = [fields.encoded(), fields.encoded()]
  const own = new Reader(isReceiver ? source : target)
  const kind = own.descriptor()
  const terminus =
    kind === (isReceiver ? D.source : D.target) ? readTerminus(own.list(), isReceiver) : undefined
  return {
    ...{ bytes, name, handle, isReceiver, senderMode, receiverMode, terminus },
    remote: Buffer.from(isReceiver ? target : source),
    isCoordinator: kind === D.coordinator,
    deliveryCount: fields.skip(2).integer(0),
    messageBytesMax: fields.integer(0),
    isGlobal: (terminus?.capabilities ?? readSymbols(fields.skip())).includes('global'),
  }
}

export function writeTerminus(writer: Writer, terminus: Terminus | undefined, isSource: boolean): Writer {
  if (!terminus) return writer.null()
  writer
    .list(isSource ? D.source : D.target)
    .text(terminus.address)
    .uint(terminus.durability)
  writer.symbol(terminus.expiryPolicy).uint(0).flag(terminus.isDynamic).null()
  if (isSource) writeFilters(writer.symbol(terminus.distribution), terminus.filters ?? {}).null(2)
  return writer.symbols(terminus.capabilities).end()
}

function readTerminus(fields: Reader, isSource: boolean): Terminus {
  const common = {
    address: fields.text(),
    durability: fields.integer(0),
    expiryPolicy: fields.text(),
    isDynamic: fields.skip().flag(),
  }
  fields.skip()
  const source = isSource ? fields : NO_ITEMS
  const [distribution, filters, { verdict }] = [source.text(), readFilters(source.map()), readState(source)]
  source.skip()
  const given = readSymbols(fields)
  return {
    ...common,
    distribution,
    filters,
    defaultVerdict: verdict,
    capabilities: CAPABILITIES.filter((each) => given.includes(each)),
  }
}

function readFilters(entries: Reader): Filters {
  const filters: Filters = {}
  while (entries.hasMore) {
    const key = entries.text() ?? ''
    const kind = entries.peek() === T.described ? entries.descriptor() : 0
    if (kind === D.selectorFilter) filters.selector = { key, text: entries.text() ?? '' }
    else entries.skip()
    if (kind === D.noLocalFilter) filters.noLocalKey = key
  }
  return filters
}

function writeFilters(writer: Writer, { noLocalKey, selector }: Filters): Writer {
  if (!selector && noLocalKey === undefined) return writer.null()
  writer.map()
  if (selector) writer.symbol(selector.key).descriptor(D.selectorFilter).text(selector.text)
  if (noLocalKey !== undefined) writer.symbol(noLocalKey).list(D.noLocalFilter).end()
  return writer.end()
}
