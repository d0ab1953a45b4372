import type { TlsHandshakes } from '../../base/host/real/tls-handshakes.ts'
import type { Host } from '../../base/host.ts'
import type { PortUse } from '../config/listening.ts'
import type { Config } from '../config/settings.ts'
import { startHttp } from './http.ts'
import type { Serving } from './routes.ts'

const PROM_PORT: PortUse = {
  what: 'metricsExporterType=PROM',
  setting: 'metricsPromExporterPort',
  addressSetting: 'metricsPromExporterHost',
}

/** Only scrapers and probes connect to this port. */
const CONNECTIONS_MAX = 16

export interface MetricsExport {
  close(): Promise<void> | void
}

/**
 * Starts what metricsExporterType names, in the process of a broker.
 * @param serving without a dashboard
 * @param tls undefined without a certificate
 * @throws MqError portTaken, badSetting
 */
export async function startMetricsExport(
  host: Host,
  config: Config,
  serving: Serving,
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
