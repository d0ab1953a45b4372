import type { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Endpoint } from '../../base/host.ts'
import { ScrapeResponses } from '../../monitoring/scrape-responses.ts'
import type { PortUse } from '../config/listening.ts'
import { openHttpPort } from './http-port.ts'
import { type HttpRouteState, respond } from './routes.ts'

export const HTTP_PORT: PortUse = { what: 'the HTTP server', setting: 'httpPort' }

/** The HTTP server of a process. */
export interface HttpServer {
  readonly endpoint: Endpoint
  close(): Promise<void>
}

/**
 * Starts the HTTP server, before the broker, so that probes can see a long recovery.
 * @param connectionsMax a connection beyond this limit closes the oldest one
 * @param tls undefined without a certificate
 * @throws MqError portTaken, badSetting
 */
export async function startHttp(
  serving: HttpRouteState,
  at: Endpoint,
  connectionsMax: number,
  tls?: TlsHandshakes,
  use = HTTP_PORT,
): Promise<HttpServer> {
  const scrapers = new ScrapeResponses()
  const { server, endpoint } = await openHttpPort(
    (request, response) => void respond(request, response, serving, scrapers),
    {
      use,
      at,
      connectionsMax,
      tls,
      isBusy: (socket) => serving.dashboard?.isBusy(socket) === true,
    },
  )
  const close = async (): Promise<void> => {
    server.close()
    server.closeIdleConnections()
    scrapers.close()
    serving.dashboard?.close()
  }
  return { endpoint, close }
}
