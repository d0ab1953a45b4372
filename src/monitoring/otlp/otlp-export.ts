import { resourceFromAttributes } from '@opentelemetry/resources'
import type { ResourceMetrics } from '@opentelemetry/sdk-metrics'
import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { Uploads } from '../../base/http-client.ts'
import type { Broker } from '../../broker/broker.ts'
import type { MetricsSource } from '../metrics-page.ts'
import { type MetricsSettings, pairsOf, targetUrlOf } from '../metrics-settings.ts'
import { type Collector, grpcCollector, httpCollector, logCollector } from './collectors.ts'
import { OtlpReader } from './otlp-reader.ts'

/** The OTLP instrumentation scope, named as in RocketMQ. */
const SCOPE = { name: 'broker-meter' }

interface ExportParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly config: MetricsSettings
  readonly uploads: Uploads
  readonly source: MetricsSource
}

/** Exports the metrics of a broker at intervals, until it is closed. */
export function startOtlpExport(parts: ExportParts): { close(): void } {
  return new OtlpExport(parts)
}

/**
 * Exports metrics periodically. It sends one request at a time and queues nothing, so a slow collector costs no memory.
 */
class OtlpExport {
  readonly #parts: ExportParts
  readonly #reader: OtlpReader
  #timer: Timer
  #request: AbortController | undefined
  #isClosed = false
  /** The number of data points that the collector rejected in the last complete export. */
  #rejectedCount = 0
  /** Why the last export has failed. */
  #failure: string | undefined

  constructor(parts: ExportParts) {
    this.#parts = parts
    this.#reader = new OtlpReader(parts.source, parts.config.metricsInDelta)
    this.#timer = this.#scheduleExport()
  }

  close(): void {
    this.#isClosed = true
    this.#timer.cancel()
    this.#request?.abort()
  }

  #scheduleExport(): Timer {
    const { config, host } = this.#parts
    const isLog = config.metricsExporterType === 'LOG'
    const pauseMs = isLog
      ? config.metricLoggingExporterIntervalInMills
      : config.metricGrpcExporterIntervalInMills
    return host.clock.after(pauseMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { broker } = this.#parts.source
    const failure = broker ? await this.#export(broker).then(() => undefined, reasonOf) : this.#failure
    if (this.#isClosed) return
    if (failure !== this.#failure) this.#logStatusChange(failure)
    this.#failure = failure
    this.#timer = this.#scheduleExport()
  }

  #logStatusChange(error: string | undefined): void {
    const { config, host } = this.#parts
    const target = targetUrlOf(config.metricsGrpcExporterTarget)
    if (error === undefined) host.log.info({ target }, 'the export of metrics works again')
    else host.log.warn({ target, error }, 'could not export metrics; retrying')
  }

  async #export(broker: Broker): Promise<void> {
    const { advertised, brokerName } = broker.settings
    // The resource attributes tell a master from its slaves, whose metric labels are the same.
    const resource = resourceFromAttributes({
      'service.name': 'ternmq',
      'service.instance.id': `${brokerName}@${advertised.host}:${advertised.port}`,
    })
    const collector = this.#collector()
    let count = 0
    try {
      for await (const metrics of this.#reader.read(broker)) {
        if (this.#isClosed) return
        count += await this.#send(collector, { resource, scopeMetrics: [{ scope: SCOPE, metrics }] })
      }
    } finally {
      collector.close?.()
    }
    if (count > 0 && count !== this.#rejectedCount)
      this.#parts.host.log.warn({ count }, 'the collector has rejected data points: see its log')
    this.#rejectedCount = count
  }

  #collector(): Collector {
    const { config, host, uploads } = this.#parts
    if (config.metricsExporterType === 'LOG') return logCollector(host.log)
    const url = new URL(targetUrlOf(config.metricsGrpcExporterTarget))
    const pairs = pairsOf(config.metricsGrpcExporterHeader)
    const headers = Object.fromEntries(pairs.map(([name, value]) => [name.toLowerCase(), value]))
    return config.metricsExporterType === 'OTLP_GRPC'
      ? grpcCollector(uploads, url, headers)
      : httpCollector(uploads, url, headers)
  }

  async #send(collector: Collector, metrics: ResourceMetrics): Promise<number> {
    const { config, host } = this.#parts
    const timeoutMs = config.metricGrpcExporterTimeOutInMills
    const request = new AbortController()
    this.#request = request
    const timer = host.clock.after(timeoutMs, () =>
      request.abort(new Error(`no response within ${timeoutMs} ms`)),
    )
    try {
      return await collector.send(metrics, request.signal)
    } finally {
      timer.cancel()
    }
  }
}

/** Describes an export error. Unwraps its `cause`, because `fetch` and HTTP/2 wrap network errors. */
function reasonOf(error: unknown): string {
  const reason = messageOf(error instanceof Error && error.cause !== undefined ? error.cause : error)
  return /wrong version number|packet length too long/.test(reason)
    ? 'the collector does not use TLS: begin metricsGrpcExporterTarget with http://'
    : reason
}
