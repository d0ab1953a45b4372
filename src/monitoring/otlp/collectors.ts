import { JsonMetricsSerializer, ProtobufMetricsSerializer } from '@opentelemetry/otlp-transformer'
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics'
import type { Logger } from '../../base/host.ts'
import type { RequestHeaders, ResponseHeaders, Uploads } from '../../base/http-client.ts'

const GRPC_METHOD = '/opentelemetry.proto.collector.metrics.v1.MetricsService/Export'
const GRPC_PREFIX_BYTES = 5

/** Takes the requests of one export. Errors have no text of the collector, which may repeat a secret header. */
export interface Collector {
  /** @throws Error if the metrics were not accepted */
  send(metrics: ResourceMetrics, signal: AbortSignal): Promise<void>
  close?(): void
}

/** OTLP over gRPC, on a connection of its own. */
export function grpcCollector(uploads: Uploads, url: URL, headers: RequestHeaders): Collector {
  const session = uploads.http2(url.origin)
  const send = (metrics: ResourceMetrics, signal: AbortSignal): Promise<void> =>
    new Promise((resolve, reject) => {
      const own = {
        ':method': 'POST',
        ':path': GRPC_METHOD,
        'content-type': 'application/grpc',
        te: 'trailers',
      }
      const check = ({ 'grpc-status': status }: ResponseHeaders): void => {
        if (status === '0') resolve()
        else if (status !== undefined)
          reject(new Error(`the collector responds with gRPC status ${Number(status)}`))
      }
      signal.addEventListener('abort', () => reject(signal.reason))
      const body = protobufOf(metrics)
      const prefix = Buffer.alloc(GRPC_PREFIX_BYTES)
      prefix.writeUInt32BE(body.length, 1)
      session
        .request({ ...headers, ...own }, Buffer.concat([prefix, body]), check)
        .then(() => reject(new Error('the collector has not responded with gRPC')), reject)
    })
  return { send, close: () => session.close() }
}

/** OTLP over HTTP. A URL without a path gets the standard one. */
export function httpCollector(uploads: Uploads, url: URL, headers: RequestHeaders): Collector {
  const target = url.pathname === '/' ? new URL('/v1/metrics', url) : url
  const send = async (metrics: ResourceMetrics, signal: AbortSignal): Promise<void> => {
    const all = { ...headers, 'content-type': 'application/x-protobuf' }
    const status = await uploads.post(target, all, protobufOf(metrics), signal)
    if (status < 200 || status >= 300) throw new Error(`the collector responds with HTTP status ${status}`)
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
