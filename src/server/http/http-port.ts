import { createServer, type RequestListener, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { checkPortIsFree } from '../../base/host/real/port-probe.ts'
import type { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Endpoint } from '../../base/host.ts'
import { listenFor, type PortUse } from '../config/listening.ts'
import { acceptTls } from './http-tls.ts'

export interface HttpPortOptions {
  readonly use: PortUse
  readonly at: Endpoint
  /** The connection limit. A new connection beyond it closes the oldest idle one. */
  readonly connectionsMax: number
  readonly isBusy: (socket: Socket) => boolean
  /** Performs the TLS handshakes for HTTPS. Undefined without a certificate. */
  readonly tls: TlsHandshakes | undefined
}

/**
 * Listens for HTTP, and for HTTPS at the same port.
 * @throws MqError portTaken, badSetting
 */
export async function openHttpPort(
  respond: RequestListener,
  options: HttpPortOptions,
): Promise<{ server: Server; endpoint: Endpoint }> {
  const { at, tls, use } = options
  const server = createServer(respond)
  if (tls) acceptTls(server, tls)
  limitConnections(server, options)
  await listenFor(use, at, async () => {
    await checkPortIsFree(at)
    await listen(server, at)
  })
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : at.port
  return { server, endpoint: { host: at.host, port } }
}

/** Returns a key that is equal for a socket and its TLS socket. */
export function socketKeyOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}

/** Caps connections by closing the oldest idle one, which protects file descriptors, probes and running commands. */
function limitConnections(server: Server, { connectionsMax, isBusy }: HttpPortOptions): void {
  const sockets = new Set<Socket>()
  server.on('connection', (socket) => {
    const all = sockets.size < connectionsMax ? [] : [...sockets]
    const oldest = all.find((each) => !isBusy(each)) ?? all[0]
    if (oldest) {
      sockets.delete(oldest)
      oldest.destroy()
    }
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
}

function listen(server: Server, { host, port }: Endpoint): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.listen({ host, port }, () => {
      server.off('error', reject)
      // Accept errors, such as too many open files, are ignored because the client retries.
      server.on('error', () => undefined)
      resolve()
    })
  })
}
