import { type ClientHttp2Session, connect } from 'node:http2'
import type { Uploads } from '../../http-client.ts'

/** A response body is read up to the chunk that reaches this size. */
const RESPONSE_BYTES = 64 * 1024

/** Uploads by the HTTP clients of Node.js. */
export const realUploads: Uploads = {
  async post(url, headers, body, signal) {
    const response = await fetch(url, { method: 'POST', headers, body, redirect: 'manual', signal })
    let start = Buffer.alloc(0)
    for await (const chunk of response.body ?? []) {
      start = Buffer.concat([start, chunk])
      if (start.length >= RESPONSE_BYTES) break
    }
    return { status: response.status, body: start }
  },
  http2(origin) {
    let session: ClientHttp2Session | undefined
    return {
      request: (headers, body, onHeaders) =>
        new Promise((resolve, reject) => {
          session ??= connect(origin).on('error', reject)
          const stream = session.request(headers).on('response', onHeaders).on('trailers', onHeaders)
          let start = Buffer.alloc(0)
          stream.on('data', (chunk: Buffer) => {
            if (start.length < RESPONSE_BYTES) start = Buffer.concat([start, chunk])
          })
          stream.on('error', reject).on('close', () => resolve(start))
          stream.end(body)
        }),
      close: () => session?.destroy(),
    }
  },
}
