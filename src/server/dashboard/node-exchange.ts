import type { IncomingMessage, ServerResponse } from 'node:http'
import { plainAddress } from '../../base/host/real/socket-ends.ts'
import type { Exchange, WebRequest } from '../../dashboard/exchange.ts'
import { SECURITY_HEADERS } from '../../dashboard/page-files.ts'

/** A connection is closed if its request body stalls, or its response is not read, for this long. */
const STALL_MS = 60_000

/** Converts a node:http request to the form that the access rules check. */
export function webRequestOf({ headers, method = '', socket, url = '' }: IncomingMessage): WebRequest {
  return {
    method,
    url,
    header: (name) => headers[name]?.toString(),
    peer: plainAddress(socket.remoteAddress),
    local: plainAddress(socket.localAddress),
    isTls: 'encrypted' in socket,
  }
}

export function exchangeOf(request: IncomingMessage, response: ServerResponse): Exchange {
  const { socket } = request
  const isOver = (): boolean => response.writableEnded || socket.destroyed
  // An admin command can run long without output, so only stalled transfers time out.
  response.setTimeout(STALL_MS, () => {
    if (!request.complete || socket.writableLength > 0) socket.destroy()
  })
  return {
    ...webRequestOf(request),
    closed: new Promise((resolve) => {
      // Watch the socket too, because a pipelined response that waits behind another one gets no close event.
      const onClose = (): void => {
        socket.off('close', onClose)
        resolve()
      }
      response.once('close', onClose)
      socket.setMaxListeners(0).once('close', onClose)
      if (socket.destroyed) onClose()
    }),
    body: (bytesMax) => bodyOf(request, bytesMax),
    head(statusCode, headers) {
      if (response.headersSent) socket.destroy()
      if (isOver()) return
      // The connection cannot be reused, because the rest of the body is not read.
      if (!request.complete && request.method === 'POST') response.shouldKeepAlive = false
      response.writeHead(statusCode, { ...SECURITY_HEADERS, ...headers })
    },
    write(bytes, onSent) {
      if (isOver()) onSent?.()
      else response.write(bytes, () => onSent?.())
    },
    end() {
      if (!isOver()) response.end()
    },
    destroy: () => socket.destroy(),
  }
}

function bodyOf(request: IncomingMessage, bytesMax: number): Promise<Uint8Array | undefined> {
  return new Promise((resolve) => {
    if (request.destroyed || Number(request.headers['content-length']) > bytesMax) return resolve(undefined)
    const chunks: Buffer[] = []
    let bytes = 0
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes <= bytesMax) chunks.push(chunk)
      else resolve(undefined)
    })
    request.once('end', () => resolve(Buffer.concat(chunks)))
    request.once('close', () => resolve(undefined))
  })
}
