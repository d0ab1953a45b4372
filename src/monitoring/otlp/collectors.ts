import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2'
import { JsonMetricsSerializer, ProtobufMetricsSerializer } from '@opentelemetry/otlp-transformer'
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics'
import type { Logger } from '../../base/host.ts'

const GRPC_METHOD = '/opentelemetry.proto.collector.metrics.v1.MetricsService/Export'
const GRPC_PREFIX_BYTES = 5

/** Takes the requests of one export. Errors have no text of the collector, which may repeat a secret header. */
export interface Collector {
  /** @throws Error if the metrics were not accepted */
  send(metrics: ResourceMetrics, signal: AbortSignal): Promise<void>
  close?(): void
}

type Headers = Readonly<Record<string, string>>

/** OTLP over gRPC, on a connection of its own. */
export function grpcCollector(url: URL, headers: Headers): Collector {
  let session: ClientHttp2Session | undefined
  const send = (metrics: ResourceMetrics, signal: AbortSignal): Promise<void> =>
    new Promise((resolve, reject) => {
      session ??= connect(url.origin).on('error', reject)
      const own = {
        ':method': 'POST',
        ':path': GRPC_METHOD,
        'content-type': 'application/grpc',
        te: 'trailers',
      }
      const stream = session.request({ ...headers, ...own })
      const check = ({ 'grpc-status': status }: IncomingHttpHeaders): void => {
        if (status === '0') resolve()
        else if (status !== undefined)
          reject(new Error(`the collector responds with gRPC status ${Number(status)}`))
      }
      signal.addEventListener('abort', () => reject(signal.reason))
      stream.on('response', check).on('trailers', check).on('error', reject)
      stream.on('close', () => reject(new Error('the collector has not responded with gRPC')))
      const body = protobufOf(metrics)
      const prefix = Buffer.alloc(GRPC_PREFIX_BYTES)
      prefix.writeUInt32BE(body.length, 1)
      stream.resume().end(Buffer.concat([prefix, body]))
    })
  return { send, close: () => session?.destroy() }
}

/** OTLP over HTTP. A URL without a path gets the standard one. */
export function httpCollector(url: URL, headers: Headers): Collector {
  const target = url.pathname === '/' ? new URL('/v1/metrics', url) : url
  const send = async (metrics: ResourceMetrics, signal: AbortSignal): Promise<void> => {
    const response = await fetch(target, {
      method: 'POST',
      headers: { ...headers, 'content-type': 'application/x-protobuf' },
      body: protobufOf(metrics),
      // another server must not get the headers
      redirect: 'manual',
      signal,
    })
    await response.body?.cancel()
    if (!response.ok) throw new Error(`the collector responds with HTTP status ${response.status}`)
  }
  return { send }
}

/** Writes OTLP's JSON into the log. */
export function logCollector(log: Logger): Collector {
  const send = async (metrics: ResourceMetrics): Promise<void> => {
    const json = new TextDecoder().decode(JsonMetricsSerializer.serializeRequest(metrics))
    log.info({ otlp: JSON.parse(json) }, 'metrics')
  }
  return { send }
}

function protobufOf(metrics: ResourceMetrics): Uint8Array {
  const body = ProtobufMetricsSerializer.serializeRequest(metrics)
  if (!body) throw new Error('the metrics could not be encoded')
  return body
}
