import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { keyFiles } from '../../base/host/real/real-key-files.ts'
import { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import { TlsFiles } from '../../security/tls-files.ts'
import { connectAddressOf } from '../config/addresses.ts'
import { openHttpPort } from '../http/http-port.ts'
import type { HttpConfig } from './http-config.ts'
import type { RemoteProcess } from './remote-process.ts'

const CONNECTIONS_MAX = 256

interface HttpService {
  /** The service's name in error messages. */
  readonly what: string
  /** Handles a request. Never rejects. */
  readonly respond: (request: IncomingMessage, response: ServerResponse) => Promise<void>
  readonly isBusy: (socket: Socket) => boolean
  /** Returns the line to print once the port is open. */
  readonly lineOf: (url: string) => string
}

/**
 * Keeps the HTTP port of a command open until its process must end.
 * @throws MqError portTaken, badSetting
 */
export async function serveUntilStopped(
  { host, signal }: Pick<RemoteProcess, 'host' | 'signal'>,
  { config, port }: HttpConfig,
  { isBusy, lineOf, respond, what }: HttpService,
): Promise<void> {
  const files = new TlsFiles(config, host, keyFiles())
  const tls = files.security?.server
  const { server, endpoint } = await openHttpPort((request, response) => void respond(request, response), {
    use: { what, setting: 'port' },
    at: { host: config.bindAddress, port },
    connectionsMax: CONNECTIONS_MAX,
    isBusy,
    tls: tls && new TlsHandshakes(tls, new RateLimitedLog(host.log, host.clock)),
  })
  files.watch()
  process.stdout.write(`${lineOf(`${tls ? 'https' : 'http'}://${connectAddressOf(endpoint, config)}`)}\n`)
  if (!signal.aborted) await once(signal, 'abort')
  files.stop()
  server.close()
  server.closeAllConnections()
}
