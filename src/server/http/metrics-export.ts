import type { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Host } from '../../base/host.ts'
import type { PortUse } from '../config/listening.ts'
import type { Config } from '../config/settings.ts'
import { startHttp } from './http.ts'
import type { HttpRouteState } from './routes.ts'

const PROM_PORT: PortUse = {
  what: 'metricsExporterType=PROM',
  setting: 'metricsPromExporterPort',
  addressSetting: 'metricsPromExporterHost',
}

/** The connection limit is low, because only scrapers and probes use the metrics port. */
const CONNECTIONS_MAX = 16

export interface MetricsExport {
  close(): Promise<void> | void
}

/**
 * Starts the Prometheus or OpenTelemetry exporter that `metricsExporterType` selects.
 * @param serving the process state, without a dashboard
 * @param tls undefined without a certificate
 * @throws MqError portTaken, badSetting
 */
export async function startMetricsExport(
  host: Host,
  config: Config,
  serving: HttpRouteState,
  tls: TlsHandshakes | undefined,
): Promise<MetricsExport | undefined> {
  if (config.metricsExporterType === 'DISABLE') return undefined
  if (config.metricsExporterType !== 'PROM') {
    const { realUploads, startOtlpExport } = await import('./otlp-code.ts')
    return startOtlpExport({ host, config, source: serving, uploads: realUploads })
  }
  const at = {
    host: config.metricsPromExporterHost || config.bindAddress,
    port: config.metricsPromExporterPort,
  }
  const server = await startHttp(serving, at, CONNECTIONS_MAX, tls, PROM_PORT)
  host.log.info({ metrics: server.endpoint }, 'serving /metrics')
  return server
}
