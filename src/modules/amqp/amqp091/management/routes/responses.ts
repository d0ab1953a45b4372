import { MqError } from '../../../../../base/errors.ts'
import type { HttpResponse } from '../../../../../base/http-server.ts'
import type { ReplyName } from '../../codec/amqp-error.ts'
import { REPLY_BY_KIND } from '../../connection/refusal.ts'

const JSON_HEADERS = { 'content-type': 'application/json', 'cache-control': 'no-store' }

/** A long response is created and sent in chunks of this length, one per turn. */
const CHUNK_LENGTH = 64 * 1024

/** Maps AMQP reply codes to an HTTP status and its `error` text. All other codes become 500. */
const STATUSES: readonly (readonly [number, string, readonly ReplyName[]])[] = [
  [400, 'bad_request', ['FRAME_ERROR', 'NOT_IMPLEMENTED', 'PRECONDITION_FAILED']],
  [401, 'not_authorised', ['ACCESS_REFUSED']],
  [404, 'not_found', ['NOT_FOUND']],
  [503, 'service_unavailable', ['CONNECTION_FORCED', 'RESOURCE_ERROR']],
]

/** An error with the HTTP status and the `error` text that RabbitMQ would return. */
export class ApiError extends Error {
  readonly status: number
  readonly error: string

  constructor(status: number, error: string, reason: string) {
    super(reason)
    this.status = status
    this.error = error
  }
}

export const NO_CONTENT: HttpResponse = { status: 204, headers: {} }

export function createdResponse(isNew: boolean): HttpResponse {
  return isNew ? { status: 201, headers: {} } : NO_CONTENT
}

/** Returns the item. @throws ApiError 404 if it is missing */
export function foundOr404<Item>(item: Item | undefined | false): Item {
  if (item === undefined || item === false) throw new ApiError(404, 'Object Not Found', 'Not Found')
  return item
}

export function json(value: object, status = 200): HttpResponse {
  return { status, headers: JSON_HEADERS, body: JSON.stringify(value) }
}

/** Streams JSON in chunks, for a list of any length or an object with such lists. */
export function streamedJson(value: object): HttpResponse {
  return jsonInParts(jsonPiecesOf(value))
}

/** Builds a streamed response. @param texts the pieces of one JSON text */
export function jsonInParts(texts: Iterable<string>): HttpResponse {
  return { status: 200, headers: JSON_HEADERS, body: joinIntoChunks(texts) }
}

export function errorResponse(thrown: unknown): HttpResponse {
  const { error, message: reason, status } = apiErrorOf(thrown)
  const challenge = status === 401 && { 'www-authenticate': 'Basic realm="RabbitMQ Management"' }
  return { ...json({ error, reason }, status), headers: { ...JSON_HEADERS, ...challenge } }
}

function apiErrorOf(error: unknown): ApiError {
  if (error instanceof ApiError) return error
  if (error instanceof MqError)
    for (const [status, name, replies] of STATUSES)
      if (replies.includes(REPLY_BY_KIND[error.kind])) return new ApiError(status, name, error.message)
  return new ApiError(500, 'internal_server_error', "see the broker's log")
}

function* jsonPiecesOf(value: unknown): Iterable<string> {
  if (typeof value !== 'object' || value === null) yield JSON.stringify(value)
  else if (Symbol.iterator in value) yield* jsonListPiecesOf(value as Iterable<unknown>)
  else {
    yield '{'
    for (const [index, [name, field]] of Object.entries(value).entries()) {
      yield `${index > 0 ? ',' : ''}${JSON.stringify(name)}:`
      yield* jsonPiecesOf(field)
    }
    yield '}'
  }
}

function* jsonListPiecesOf(items: Iterable<unknown>): Iterable<string> {
  let count = 0
  yield '['
  for (const item of items) yield (count++ > 0 ? ',' : '') + JSON.stringify(item)
  yield ']'
}

function* joinIntoChunks(texts: Iterable<string>): Iterable<string> {
  let part = ''
  for (const text of texts) {
    if (part.length >= CHUNK_LENGTH) {
      yield part
      part = ''
    }
    part += text
  }
  yield part
}
