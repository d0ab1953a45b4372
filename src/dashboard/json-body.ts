import { exceededLimitOf } from '../protocol/json/json-shape.ts'
import type { Exchange } from './exchange.ts'
import { HttpError } from './http-error.ts'

/**
 * Reads a POST body, and requires the JSON content type, which a cross-site form cannot send.
 * @throws HttpError wrongContentType, bodyTooLarge
 */
export async function jsonBytes(exchange: Exchange, bytesMax: number): Promise<Uint8Array> {
  const type = exchange.header('content-type')
  const wrongType = new HttpError(
    'wrongContentType',
    'Send a JSON object with Content-Type: application/json.',
  )
  if (type !== undefined && !/^application\/json\s*(;|$)/i.test(type)) throw wrongType
  const body = await exchange.body(bytesMax)
  if (!body) throw new HttpError('bodyTooLarge', `The body of this request may have ${bytesMax / 1024} KiB.`)
  if (type === undefined && body.length > 0) throw wrongType
  return body
}

/**
 * Parses a JSON object. An empty body counts as `{}`.
 * @throws HttpError invalidParameter, without quoting the body, which can contain a secret
 */
export function jsonObject(bytes: Uint8Array): Readonly<Record<string, unknown>> {
  const limit = exceededLimitOf(bytes)
  if (limit) throw new HttpError('invalidParameter', `The JSON of a request may have ${limit}.`)
  const refusal = new HttpError('invalidParameter', 'The body must be a JSON object in UTF-8.')
  let value: unknown
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes) || '{}')
  } catch {
    throw refusal
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw refusal
  return value as Record<string, unknown>
}
