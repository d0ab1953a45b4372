import { JsonMetricsSerializer, ProtobufMetricsSerializer } from '@opentelemetry/otlp-transformer'
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics'
import type { Logger } from '../../base/host.ts'
import type { RequestHeaders, ResponseHeaders, Uploads } from '../../base/http-client.ts'

const GRPC_METHOD = '/opentelemetry.proto.collector.metrics.v1.MetricsService/Export'
const GRPC_PREFIX_BYTES = 5

/** The destination of one OTLP export. Errors never quote the collector's response, which may echo a secret header. */
export interface Collector {
  /**
   * Sends one request.
   * @returns the number of rejected data points, which OTLP forbids resending
   * @throws Error if the request was not accepted
   */
  send(metrics: ResourceMetrics, signal: AbortSignal): Promise<number>
  close?(): void
}

/** OTLP over gRPC, on a connection of its own. */
export function grpcCollector(uploads: Uploads, url: URL, headers: RequestHeaders): Collector {
  const session = uploads.http2(url.origin)
  const send = (metrics: ResourceMetrics, signal: AbortSignal): Promise<number> =>
    new Promise((resolve, reject) => {
      const own = {
        ':method': 'POST',
        ':path': GRPC_METHOD,
        'content-type': 'application/grpc',
        te: 'trailers',
      }
      let isAccepted = false
      const check = ({ 'grpc-status': status }: ResponseHeaders): void => {
        if (status === '0') isAccepted = true
        else if (status !== undefined)
          reject(new Error(`the collector responds with gRPC status ${Number(status)}`))
      }
      signal.addEventListener('abort', () => reject(signal.reason))
      const body = protobufOf(metrics)
      const prefix = Buffer.alloc(GRPC_PREFIX_BYTES)
      prefix.writeUInt32BE(body.length, 1)
      session.request({ ...headers, ...own }, Buffer.concat([prefix, body]), check).then((response) => {
        if (isAccepted) resolve(rejectedCountOf(response.subarray(GRPC_PREFIX_BYTES)))
        else reject(new Error('the collector has not responded with gRPC'))
      }, reject)
    })
  return { send, close: () => session.close() }
}

/** OTLP over HTTP. A URL without a path gets the standard one. */
export function httpCollector(uploads: Uploads, url: URL, headers: RequestHeaders): Collector {
  const target = url.pathname === '/' ? new URL('/v1/metrics', url) : url
  const send = async (metrics: ResourceMetrics, signal: AbortSignal): Promise<number> => {
    const all = { ...headers, 'content-type': 'application/x-protobuf' }
    const { body, status } = await uploads.post(target, all, protobufOf(metrics), signal)
    if (status < 200 || status >= 300) throw new Error(`the collector responds with HTTP status ${status}`)
    return rejectedCountOf(body)
  }
  return { send }
}

/** Writes OTLP's JSON into the log. */
export function logCollector(log: Logger): Collector {
  const send = async (metrics: ResourceMetrics): Promise<number> => {
    const json = new TextDecoder().decode(JsonMetricsSerializer.serializeRequest(metrics))
    log.info({ otlp: JSON.parse(json) }, 'metrics')
    return 0
  }
  return { send }
}

function rejectedCountOf(response: Buffer): number {
  try {
    return Number(
      ProtobufMetricsSerializer.deserializeResponse(response).partialSuccess?.rejectedDataPoints ?? 0,
    )
  } catch {
    return 0 // some receivers confirm with a text or with JSON, so only the status counts
  }
}

function protobufOf(metrics: ResourceMetrics): Uint8Array {
  const body = ProtobufMetricsSerializer.serializeRequest(metrics)
  if (!body) throw new Error('the metrics could not be encoded')
  return body
}
