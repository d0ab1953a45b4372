import type { Posted } from '../../http-client.ts'

const RESPONSE_LENGTH_MAX = 4096

/** A `Post` with a connection of its own. It follows no redirect. A user in the URL is sent by HTTP Basic. */
export async function httpPost(url: URL, json: string, signal: AbortSignal): Promise<Posted> {
  const { request } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const headers = {
    'content-type': 'application/json; charset=utf-8',
    'content-length': Buffer.byteLength(json),
    'user-agent': 'TernMQ',
  }
  return new Promise((resolve, reject) => {
    const sent = request(url, { method: 'POST', headers, agent: false, signal }, (response) => {
      let text = ''
      response.setEncoding('utf8').on('data', (part: string) => {
        text += part
        if (text.length > RESPONSE_LENGTH_MAX) response.destroy()
      })
      // the status counts even if the body is cut off
      response.on('close', () =>
        resolve({ status: response.statusCode ?? 0, text, retryAfter: response.headers['retry-after'] }),
      )
    })
    // without this listener, a response with status 101 would cause no event
    sent.on('upgrade', (response, socket) => {
      socket.destroy()
      resolve({ status: response.statusCode ?? 0, text: '' })
    })
    sent.on('error', reject).end(json)
  })
}
