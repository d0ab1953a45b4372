import { type IncomingMessage, request as plainRequest } from 'node:http'
import { type RequestOptions, request as tlsRequest } from 'node:https'
import { buffer } from 'node:stream/consumers'
import type { ImportSide, RabbitmqLinks } from '../../admin/rabbitmq-links.ts'
import { errnoOf, MqError } from '../../base/errors.ts'
import type { ClientTls, Host } from '../../base/host.ts'
import { endpointOf } from '../../base/written/address.ts'
import { type ConnectOptions, clientTlsOf } from '../../client/connect.ts'

const CONNECT_MS_MAX = 10_000
const RESPONSE_TIMEOUT_MS = 120_000

/** Creates the HTTP and AMQP clients for RabbitMQ commands. A URL's scheme decides whether TLS is used. */
export function rabbitmqClients(
  { net }: Host,
  signal: AbortSignal,
  securityOf: (side: ImportSide) => Pick<ConnectOptions, 'accessKey' | 'secretKey' | 'securityToken' | 'tls'>,
): RabbitmqLinks {
  const tlsOf = (side: ImportSide): ClientTls => clientTlsOf(securityOf(side).tls || true)
  return {
    loginOf(side) {
      const { accessKey: user, secretKey: password, securityToken } = securityOf(side)
      if (securityToken) return { user: '', password: securityToken }
      return user && password ? { user, password } : undefined
    },
    async request(side, url, { password, user }, body) {
      const options = {
        method: body ? 'POST' : 'GET',
        auth: `${user}:${password}`,
        ca: tlsOf(side).credentials.trusted,
        timeout: RESPONSE_TIMEOUT_MS,
        // Ctrl+C aborts only reads, because the outcome of a modifying request must be known.
        ...(body ? { headers: { 'content-type': 'application/octet-stream' } } : { signal }),
      }
      const response = await send(url, options, body)
      return { status: response.statusCode ?? 0, body: await buffer(response) }
    },
    connect({ hostname, port, protocol }) {
      const isTls = protocol === 'amqps:'
      const to = endpointOf(`${hostname}:${port || (isTls ? 5671 : 5672)}`)
      return (isTls ? net.secured({ client: tlsOf('source') }) : net).connect(to, CONNECT_MS_MAX, signal)
    },
  }
}

/** A server can close an idle connection just as it is used again. So a read is repeated, and a change gets a new one. */
function send(url: URL, options: RequestOptions, body: Buffer | undefined): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const request = url.protocol === 'https:' ? tlsRequest : plainRequest
    const sent = request(url, body ? { ...options, agent: false } : options, (response) => {
      sent.off('error', repeat).on('error', reject)
      resolve(response)
    })
    const repeat = (error: Error): void =>
      sent.reusedSocket && errnoOf(error) === 'ECONNRESET' ? resolve(send(url, options, body)) : reject(error)
    sent.on('timeout', () =>
      sent.destroy(new MqError('timeout', `no response within ${RESPONSE_TIMEOUT_MS} ms`)),
    )
    sent.on('error', repeat).end(body)
  })
}
