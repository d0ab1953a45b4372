import { exceededLimitOf } from '../protocol/json/json-shape.ts'
import type { Exchange } from './exchange.ts'
import { Refusal } from './refusal.ts'

/**
 * Reads the body of a POST. A form of another site cannot send the content type of JSON.
 * @throws Refusal wrongContentType, bodyTooLarge
 */
export async function jsonBytes(exchange: Exchange, bytesMax: number): Promise<Uint8Array> {
  const type = exchange.header('content-type')
  const wrongType = new Refusal('wrongContentType', 'Send a JSON object with Content-Type: application/json.')
  if (type !== undefined && !/^application\/json\s*(;|$)/i.test(type)) throw wrongType
  const body = await exchange.body(bytesMax)
  if (!body) throw new Refusal('bodyTooLarge', `The body of this request may have ${bytesMax / 1024} KiB.`)
  if (type === undefined && body.length > 0) throw wrongType
  return body
}

/**
 * No bytes count as an empty object.
 * @throws Refusal invalidParameter without the text, which can contain a secret
 */
export function jsonObject(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  const limit = exceededLimitOf(bytes)
  if (limit) throw new Refusal('invalidParameter', `The JSON of a request may have ${limit}.`)
  const refusal = new Refusal('invalidParameter', 'The body must be a JSON object in UTF-8.')
  let value: unknown
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes) || '{}')
  } catch {
    throw refusal
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw refusal
  return value as Record<string, unknown>
}
