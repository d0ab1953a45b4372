import { type ClientHttp2Session, connect } from 'node:http2'
import type { Uploads } from '../../http-client.ts'

/** Uploads by the HTTP clients of Node.js. */
export const realUploads: Uploads = {
  async post(url, headers, body, signal) {
    const response = await fetch(url, { method: 'POST', headers, body, redirect: 'manual', signal })
    await response.body?.cancel()
    return response.status
  },
  http2(origin) {
    let session: ClientHttp2Session | undefined
    return {
      request: (headers, body, onHeaders) =>
        new Promise((resolve, reject) => {
          session ??= connect(origin).on('error', reject)
          const stream = session.request(headers).on('response', onHeaders).on('trailers', onHeaders)
          stream.on('error', reject).on('close', resolve).resume().end(body)
        }),
      close: () => session?.destroy(),
    }
  },
}
