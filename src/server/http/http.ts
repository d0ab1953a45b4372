import { createServer, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { checkPortIsFree } from '../../base/host/real/port-probe.ts'
import type { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Endpoint } from '../../base/host.ts'
import { listenFor, type PortUse } from '../system/listening.ts'
import { acceptTls } from './http-tls.ts'
import { respond, type Serving } from './routes.ts'
import { Scrapers } from './scrapers.ts'

export const HTTP_PORT: PortUse = { what: 'the HTTP server', setting: 'httpPort' }

/** The HTTP server of a process. */
export interface HttpServer {
  readonly endpoint: Endpoint
  close(): Promise<void>
}

/**
 * Serves the routes of `routes.ts`. It listens before the broker starts, so that a long recovery is visible.
 * @param connectionsMax a further connection closes the oldest one
 * @param tls undefined without a certificate
 * @throws MqError portTaken, badSetting
 */
export async function startHttp(
  serving: Serving,
  at: Endpoint,
  connectionsMax: number,
  tls?: TlsHandshakes,
): Promise<HttpServer> {
  const scrapers = new Scrapers()
  const server = createServer((request, response) => void respond(request, response, serving, scrapers))
  if (tls) acceptTls(server, tls)
  limitConnections(server, connectionsMax, serving)
  await listenFor(HTTP_PORT, at, async () => {
    await checkPortIsFree(at)
    await listen(server, at)
  })
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : at.port
  const close = async (): Promise<void> => {
    server.close()
    server.closeIdleConnections()
    scrapers.close()
    serving.dashboard?.close()
  }
  return { endpoint: { host: at.host, port }, close }
}

/** Idle connections must neither use up the open files of the process nor keep probes out, nor end a running verb. */
function limitConnections(server: Server, countMax: number, { dashboard }: Serving): void {
  const sockets = new Set<Socket>()
  server.on('connection', (socket) => {
    const all = sockets.size < countMax ? [] : [...sockets]
    const oldest = all.find((each) => !dashboard?.isBusy(each)) ?? all[0]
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
      // a connection that could not be accepted, as with too many open files. Its client tries again
      server.on('error', () => undefined)
      resolve()
    })
  })
}
