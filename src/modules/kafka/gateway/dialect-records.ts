// Decodes Kafka keys, values and headers for admin tools. Fetches use the allocation-free `RecordContent`.
import { pushAll } from '../../../base/lists.ts'
import { isPlainKey } from '../../../protocol/batch/header-choice.ts'
import { isSystemName, nameHashOf } from '../../../protocol/batch/header-names.ts'
import { HEADER_ORDER } from '../../../protocol/batch/header-order.ts'
import { putVarint, VarintReader, varintBytes } from '../../../protocol/bytes/varint.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../protocol/message/property-scan.ts'
import { EXTRAS, RecordExtras } from '../../../protocol/message/record-extras.ts'
import type { ClientMessageView, StoredMessage } from '../../../protocol/model/dialect.ts'

type Header = ClientMessageView['headers'][number]

/** A `PropertyScan` has large tables, so one instance is shared, and created on first use. */
let scan: PropertyScan | undefined

/** Decodes a message's Kafka key, value and headers. Undefined if the message has no `EXTRAS` property. */
export function contentOf(message: StoredMessage): ClientMessageView | undefined {
  const encoded = message.properties.get(EXTRAS)
  if (encoded === undefined) return undefined
  const [body, property, extras] = [
    message.body(),
    Buffer.from(`${EXTRAS}\u0001${encoded}\u0002`),
    new RecordExtras(),
  ]
  scan ??= new PropertyScan()
  scan.read(property, 0, property.length)
  extras.read(scan, body, 0, body.length)
  const keys = message.properties.get(PropertyName.KEYS)
  const extraKey = extras.isKeyNull ? null : extras.key.subarray(extras.keyAt, extras.keyEnd)
  const all = [...message.properties].filter(([name]) => name !== EXTRAS && name !== HEADER_ORDER)
  const plain = all
    .filter(([name]) => isHeaderProperty(name))
    .map(([name, value]): Header => [name, Buffer.from(value)])
  return {
    key: keys === undefined ? extraKey : Buffer.from(keys),
    value: extras.isValueNull ? null : body.subarray(extras.valueAt),
    headers: mergedHeaders(plain, extras),
    properties: all.filter(([name]) => !isHeaderProperty(name)),
  }
}

export function isKeyIndexed(key: Buffer): boolean {
  return isPlainKey(key, 0, key.length)
}

export function propertiesOfKey(key: Buffer): Record<string, string> {
  if (isKeyIndexed(key)) return { [PropertyName.KEYS]: key.toString() }
  // The last byte is the header count, which stays 0.
  const extras = Buffer.alloc(varintBytes(key.length) + key.length + 1)
  key.copy(extras, putVarint(extras, 0, key.length))
  return { [EXTRAS]: `0${extras.toString('base64').replaceAll('=', '')}` }
}

function isHeaderProperty(property: string): boolean {
  const name = Buffer.from(property)
  return !isSystemName(name, 0, name.length, nameHashOf(name, 0, name.length))
}

/** Restores the original header order: merges the headers in `extras` with those stored as message properties. */
function mergedHeaders(plain: readonly Header[], extras: RecordExtras): Header[] {
  const reader = new VarintReader().begin(extras.headers, extras.headersAt, extras.headersEnd)
  const field = (): Buffer | null => {
    const bytes = reader.field(-1)
    return bytes < 0 ? null : reader.buffer.subarray(reader.at - bytes, reader.at)
  }
  const headers: Header[] = []
  let taken = 0
  for (let left = extras.headerCount; left > 0; left--) {
    const position = Math.max(reader.varint(), taken)
    pushAll(headers, plain.slice(taken, position))
    headers.push([String(field()), field()])
    taken = position
  }
  return headers.concat(plain.slice(taken))
}
