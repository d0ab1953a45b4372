import { RealClock } from '../../base/host/real/real-clock.ts'
import { realUsage } from '../../base/host/real/real-usage.ts'
import type { Broker } from '../../broker/broker.ts'
import { METRICS_CONTENT_TYPE, type MetricsSource, metricsChunks } from '../metrics-page.ts'

/** This process with a broker. */
export function sourceOf(broker: Broker | undefined): MetricsSource {
  return { broker, clock: broker?.host.clock ?? new RealClock(), usage: realUsage, lostLogLines: () => 0 }
}

/** Returns the whole page at once. */
export async function metricsPage(
  broker: Broker | undefined,
): Promise<{ contentType: string; text: string }> {
  let text = ''
  for await (const part of metricsChunks(sourceOf(broker))) text += part
  return { contentType: METRICS_CONTENT_TYPE, text }
}
