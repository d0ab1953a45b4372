import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { AlertNotice } from '#ternmq/alerts/notice.ts'
import { testPem } from '#ternmq/base/host/test-kit/test-pem.ts'
import { until } from '../harness/eventually.ts'
import type { TestEnd } from '../harness/test-end.ts'

/** The part of the URL that no output may have. */
export const TOKEN = 't0ken-of-the-hook'

/** A webhook on loopback. */
export class AlertReceiver {
  url = ''
  /** What it has accepted. */
  readonly notices: AlertNotice[] = []
  readonly requests: IncomingMessage[] = []
  /** The status of its responses. `none`: it does not respond. */
  status: number | 'none' = 200

  static async start(t: TestEnd, scheme: 'http' | 'https' = 'http'): Promise<AlertReceiver> {
    const receiver = new AlertReceiver()
    const credentials = { cert: testPem('server.pem'), key: testPem('server.key') }
    const server = scheme === 'http' ? createServer() : createTlsServer(credentials)
    server.on('request', (request, response) => void receiver.#handle(request, response))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.after(() => server.close().closeAllConnections())
    receiver.url = `${scheme}://user:${TOKEN}@127.0.0.1:${(server.address() as AddressInfo).port}/${TOKEN}`
    return receiver
  }

  /** Such as `backlog billing firing`, or `backlog billing solved`. */
  get lines(): string[] {
    return this.notices.map(({ kind, reason, status, subject }) => `${kind} ${subject} ${reason ?? status}`)
  }

  async got(...lines: readonly string[]): Promise<void> {
    await until(() => lines.every((line) => this.lines.includes(line))).catch((cause) => {
      throw new Error(`no ${lines.join(', ')} in: ${this.lines.join(', ')}`, { cause })
    })
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { status } = this
    const { alerts }: { alerts: AlertNotice[] } = JSON.parse(await text(request))
    this.requests.push(request)
    if (status === 200) for (const notice of alerts) this.notices.push(notice)
    if (status !== 'none')
      response.writeHead(status, { location: '/elsewhere' }).end(`you asked for ${request.url}`)
  }
}
