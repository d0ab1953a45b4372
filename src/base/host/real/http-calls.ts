// One-off HTTP requests, each on its own connection, without redirects. A user in the URL is sent by HTTP Basic.
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import type { HttpGet, HttpPost } from '../../http-client.ts'

const POST_RESPONSE_BYTES_MAX = 4096

interface CallOptions {
  readonly headers: OutgoingHttpHeaders
  /** The request body. If it is set, the method is POST. */
  readonly sent?: string
  readonly bytesMax: number
  readonly signal: AbortSignal
}

interface Outcome {
  readonly response: IncomingMessage
  readonly body: Buffer
  /** The error that cut off the body. Not set if the body was cut at `bytesMax`. */
  readonly error?: Error
}

export const httpGet: HttpGet = async (url, options) => {
  const { body, error, response } = await sendRequest(url, options)
  if (error) throw error
  return { status: response.statusCode ?? 0, body }
}

/** Posts JSON. Returns the status even if the response body is cut off. */
export const httpPost: HttpPost = async (url, sent, signal) => {
  const headers = {
    'content-type': 'application/json; charset=utf-8',
    'content-length': Buffer.byteLength(sent),
  }
  const { body, response } = await sendRequest(url, {
    headers,
    sent,
    bytesMax: POST_RESPONSE_BYTES_MAX,
    signal,
  })
  return {
    status: response.statusCode ?? 0,
    text: body.toString(),
    retryAfter: response.headers['retry-after'],
  }
}

async function sendRequest(url: URL, { bytesMax, headers, sent, signal }: CallOptions): Promise<Outcome> {
  const { request } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const method = sent === undefined ? 'GET' : 'POST'
  const options = { method, headers: { ...headers, 'user-agent': 'TernMQ' }, agent: false, signal }
  return new Promise((resolve, reject) => {
    const outgoing = request(url, options, (response) => {
      const parts: Buffer[] = []
      let bytes = 0
      const end = (error?: Error): void => {
        resolve({ response, body: Buffer.concat(parts), ...(error && { error }) })
        response.destroy()
      }
      response.on('data', (part: Buffer) => {
        parts.push(part)
        bytes += part.length
        if (bytes > bytesMax) end()
      })
      response.on('end', end).on('error', end)
    })
    // without this listener, a response with status 101 would cause no event
    outgoing.on('upgrade', (response, socket) => {
      socket.destroy()
      resolve({ response, body: Buffer.alloc(0) })
    })
    outgoing.on('error', reject).end(sent)
  })
}
