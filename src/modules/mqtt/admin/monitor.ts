import type { AlertFeature } from '../../../alerts/reading.ts'
import { readingsOf } from '../../../alerts/reading.ts'
import { boundTo } from '../../../base/metric.ts'
import type { FeatureFactory } from '../../../broker/broker.ts'
import type { MetricsFeature } from '../../../monitoring/metrics-feature.ts'
import type { Backlogs } from '../model/session-census.ts'
import { backlogCensus, sessionsReport } from '../model/session-census.ts'
import { sessionMetrics } from './session-metrics.ts'
import { sessionProblems } from './session-problems.ts'

/** The metrics and alerts of MQTT's sessions. */
export const mqttMonitor: FeatureFactory<MetricsFeature & AlertFeature> = {
  name: 'mqtt-monitor',
  create: (broker) => ({
    metrics() {
      let backlogs: Promise<Backlogs> | undefined
      return boundTo(sessionMetrics, {
        broker,
        get backlogs() {
          backlogs ??= backlogCensus(broker)
          return backlogs
        },
      })
    },
    alertReadings() {
      const { brokerName } = broker.settings
      return [
        readingsOf(['droppedMessages'], brokerName, sessionProblems(brokerName, sessionsReport(broker))),
      ]
    },
  }),
}
