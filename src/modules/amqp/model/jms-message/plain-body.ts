import type { JmsBody } from './content.ts'
import { Sized, type Typed } from './typed.ts'

/** A body for a protocol that has only bytes. */
export interface PlainBody {
  readonly bytes: Buffer
  readonly contentType: string | undefined
}

const TYPES = { text: 'text/plain', bytes: undefined, object: 'application/x-java-serialized-object' }

/** Maps and streams become JSON. @param contentType that of the head */
export function plainBodyOf(body: JmsBody, contentType?: string): PlainBody {
  if (body.kind === 'none') return { bytes: Buffer.alloc(0), contentType }
  if ('bytes' in body) return { bytes: body.bytes, contentType: contentType ?? TYPES[body.kind] }
  const json = jsonOf(body.kind === 'map' ? body.entries : body.items)
  return { bytes: Buffer.from(json), contentType: 'application/json' }
}

/** A `long` keeps all its digits. Bytes become Base64, and numbers that JSON lacks become text. */
export function jsonOf(value: Typed): string {
  if (typeof value === 'bigint') return String(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (value instanceof Sized) return jsonOf(unsized(value))
  if (Buffer.isBuffer(value)) return `"${value.toString('base64')}"`
  if ('length' in value) return `[${value.map(jsonOf).join()}]`
  return `{${Array.from(value, ([name, each]) => `${JSON.stringify(name)}:${jsonOf(each)}`).join()}}`
}

/** A `float` gets the fewest digits that identify it. */
export function unsized({ type, value }: Sized): string | number {
  if (type === 'char') return String.fromCharCode(value)
  for (let digits = 1; type === 'float' && digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits))
    if (Math.fround(short) === value) return short
  }
  return value
}
