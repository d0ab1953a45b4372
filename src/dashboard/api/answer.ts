import { type Call, callOf } from '../../admin/calls/call.ts'
import { callErrorOf } from '../../admin/calls/call-error.ts'
import type { CallContext, CallResult } from '../../admin/calls/call-verb.ts'
import type { Clock } from '../../base/host.ts'
import { type Reply, sendJson } from '../exchange.ts'
import { HttpError } from '../http-error.ts'
import { jsonObject } from '../json-body.ts'
import { API_PREFIX } from '../routes.ts'
import { type ApiRequest, NDJSON_TYPE, OPENAPI_ROUTE } from './api-request.ts'
import { methodsOf, type OfferedApi, openApiDocument } from './openapi.ts'
import { type Run, sendDownload, sendStream } from './streams.ts'

/** The dependencies for responding to an API request. */
export interface AnswerParts {
  readonly api: OfferedApi
  readonly clock: Clock
  readonly version: string
  /** Aborts the call. The abort reason is an `HttpError`. */
  readonly signal: AbortSignal
  /** Runs `callVerb` with a cluster client that has the caller's credentials. */
  readonly run: (call: Call, listener: Pick<CallContext, 'onEvent' | 'whenRead'>) => Promise<CallResult>
}

/** Runs the command of an API request, and sends the response. Never rejects. */
export async function answer(request: ApiRequest, reply: Reply, parts: AnswerParts): Promise<void> {
  const { clock, signal, version } = parts
  try {
    if (request.route === OPENAPI_ROUTE) {
      checkMethod(request, ['GET'])
      return sendJson(reply, 200, openApiDocument(parts.api, version))
    }
    const { call, format } = requestedCall(request, parts.api)
    const run: Run = async (listener) => {
      try {
        const result = await parts.run(call, listener)
        // An aborted read-only call has an incomplete result, so report the abort instead.
        if (!call.isChange) signal.throwIfAborted()
        return result
      } catch (error) {
        throw httpErrorOf(signal.aborted ? signal.reason : error, call)
      }
    }
    if (format !== undefined) await sendDownload(call, format, { reply, run, clock, signal })
    else if (request.isStream) await sendStream(call, { reply, run, clock, signal })
    else sendJson(reply, 200, await run({}))
  } catch (error) {
    httpErrorOf(error).send(reply)
  }
}

function httpErrorOf(error: unknown, call?: Call): HttpError {
  if (error instanceof HttpError) return error
  const { kind, message } = callErrorOf(error, call)
  return new HttpError(kind, message)
}

/**
 * Resolves a request's route and options to a command call.
 * @throws HttpError, MqError invalidParameter
 */
function requestedCall(
  request: ApiRequest,
  { offers }: OfferedApi,
): { call: Call; format: 'csv' | 'ndjson' | undefined } {
  const { body, method, query, route } = request
  const [, path = '', ending] = /^([a-z-]+(?:\/[a-z-]+)?)(?:\.(csv|ndjson))?$/.exec(route) ?? []
  const format = ending as 'csv' | 'ndjson' | undefined
  const offer = offers.find(({ words }) => words === path.replace('/', ' '))
  if (!offer || (format && offer.changes))
    throw new HttpError('notFound', `There is no such route. ${API_PREFIX}${OPENAPI_ROUTE} lists all.`)
  checkMethod(request, format ? ['GET'] : methodsOf(offer))
  if (body && query !== '')
    throw new HttpError('invalidParameter', 'A POST has its options in a JSON object, not in the query.')
  const call = callOf(offer, body ? jsonObject(body) : queryOptions(query))
  if (call.isChange && method !== 'POST') checkMethod(request, ['POST'])
  if (call.isChange && request.isReadOnly)
    throw new HttpError(
      'readOnly',
      'This dashboard changes nothing, because of dashboardMode readOnly or --read-only.',
    )
  if (offer.isEndless && !format && !request.isStream && call.input.max === undefined)
    throw new HttpError('invalidParameter', `${offer.words} does not end. Set max, or accept ${NDJSON_TYPE}.`)
  return { call, format }
}

function checkMethod({ method }: ApiRequest, allowed: readonly string[]): void {
  if (!allowed.includes(method))
    throw new HttpError('wrongMethod', `Use ${allowed.join(' or ')}.`, { allow: allowed.join(', ') })
}

function queryOptions(query: string): Record<string, string> {
  const options = new Map<string, string>()
  for (const [name, value] of new URLSearchParams(query)) {
    if (options.has(name))
      throw new HttpError('invalidParameter', `${name.slice(0, 100)} is given twice. Remove one.`)
    options.set(name, value)
  }
  return Object.fromEntries(options)
}
