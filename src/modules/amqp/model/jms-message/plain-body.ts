import type { JmsBody } from './content.ts'
import { JavaNumber, type JmsValue } from './jms-value.ts'

/** A JMS body converted to bytes, for protocols without typed bodies. */
export interface PlainBody {
  readonly bytes: Buffer
  readonly contentType: string | undefined
}

const DEFAULT_CONTENT_TYPES = {
  text: 'text/plain',
  bytes: undefined,
  object: 'application/x-java-serialized-object',
}

/** Converts a JMS body to bytes. Maps and streams become JSON. @param contentType the message's own */
export function plainBodyOf(body: JmsBody, contentType?: string): PlainBody {
  if (body.kind === 'none') return { bytes: Buffer.alloc(0), contentType }
  if ('bytes' in body)
    return { bytes: body.bytes, contentType: contentType ?? DEFAULT_CONTENT_TYPES[body.kind] }
  const json = jsonOf(body.kind === 'map' ? body.entries : body.items)
  return { bytes: Buffer.from(json), contentType: 'application/json' }
}

/** Converts a JMS value to JSON. A `long` keeps all digits, bytes become Base64, and NaN and infinities become text. */
export function jsonOf(value: JmsValue): string {
  if (typeof value === 'bigint') return String(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (value instanceof JavaNumber) return jsonOf(unwrapNumber(value))
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`
  if ('length' in value) return `[${value.map(jsonOf).join()}]`
  return `{${Array.from(value, ([name, each]) => `${JSON.stringify(name)}:${jsonOf(each)}`).join()}}`
}

/** Unwraps a Java number or `char`. A `float` gets the fewest digits that identify it. */
export function unwrapNumber({ type, value }: JavaNumber): string | number {
  if (type === 'char') return String.fromCharCode(value)
  for (let digits = 1; type === 'float' && digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short
  }
  return value
}
