import { type IncomingMessage, request as plainRequest } from 'node:http'
import { request as tlsRequest } from 'node:https'
import { buffer } from 'node:stream/consumers'
import type { RabbitmqLinks, Side } from '../../admin/rabbitmq-links.ts'
import { MqError } from '../../base/errors.ts'
import type { ClientTls, Host } from '../../base/host.ts'
import { endpointOf } from '../../base/written/address.ts'
import { type ConnectOptions, clientTlsOf } from '../../client/connect.ts'

const CONNECT_MS_MAX = 10_000
const SILENCE_MS_MAX = 120_000

/** The scheme of a URL decides about TLS. */
export function rabbitmqClients(
  { net }: Host,
  signal: AbortSignal,
  securityOf: (side: Side) => Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'tls'>,
): RabbitmqLinks {
  const tlsOf = (side: Side): ClientTls => clientTlsOf(securityOf(side).tls || true)
  return {
    loginOf(side) {
      const { accessKey: user, secretKey: password } = securityOf(side)
      return user && password ? { user, password } : undefined
    },
    async request(side, url, { password, user }, body) {
      const options = {
        method: body ? 'POST' : 'GET',
        auth: `${user}:${password}`,
        ca: tlsOf(side).credentials.trusted,
        timeout: SILENCE_MS_MAX,
        // the answer to a change is needed also after Ctrl+C
        ...(body ? { headers: { 'content-type': 'application/octet-stream' } } : { signal }),
      }
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const sent = (url.protocol === 'https:' ? tlsRequest : plainRequest)(url, options, resolve)
        sent.on('timeout', () =>
          sent.destroy(new MqError('timeout', `no response within ${SILENCE_MS_MAX} ms`)),
        )
        sent.on('error', reject).end(body)
      })
      return { status: response.statusCode ?? 0, body: await buffer(response) }
    },
    connect({ hostname, port, protocol }) {
      const isTls = protocol === 'amqps:'
      const to = endpointOf(`${hostname}:${port || (isTls ? 5671 : 5672)}`)
      return (isTls ? net.secured({ client: tlsOf('source') }) : net).connect(to, CONNECT_MS_MAX, signal)
    },
  }
}
