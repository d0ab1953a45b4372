// Single requests, each with a connection of its own. They follow no redirect. A user in the URL is sent by HTTP Basic.
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import type { Get, Post } from '../../http-client.ts'

const POSTED_BYTES_MAX = 4096

interface Call {
  readonly headers: OutgoingHttpHeaders
  /** Makes it a POST. */
  readonly sent?: string
  readonly bytesMax: number
  readonly signal: AbortSignal
}

interface Outcome {
  readonly response: IncomingMessage
  readonly body: Buffer
  /** Why the body is cut off, unless it has exceeded `bytesMax`. */
  readonly error?: Error
}

export const httpGet: Get = async (url, options) => {
  const { body, error, response } = await call(url, options)
  if (error) throw error
  return { status: response.statusCode ?? 0, body }
}

/** The status counts even if the body is cut off. */
export const httpPost: Post = async (url, sent, signal) => {
  const headers = {
    'content-type': 'application/json; charset=utf-8',
    'content-length': Buffer.byteLength(sent),
  }
  const { body, response } = await call(url, { headers, sent, bytesMax: POSTED_BYTES_MAX, signal })
  return {
    status: response.statusCode ?? 0,
    text: body.toString(),
    retryAfter: response.headers['retry-after'],
  }
}

async function call(url: URL, { bytesMax, headers, sent, signal }: Call): Promise<Outcome> {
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
