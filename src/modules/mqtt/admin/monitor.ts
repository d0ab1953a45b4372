import { type AlertFeature, readingsOf } from '../../../alerts/reading.ts'
import { boundTo } from '../../../base/metric.ts'
import type { FeatureFactory } from '../../../broker/broker.ts'
import type { MetricsFeature } from '../../../monitoring/metrics-feature.ts'
import { type BacklogTotals, sessionsReport, sumBacklogs } from '../model/session-census.ts'
import { sessionMetrics } from './session-metrics.ts'
import { sessionProblems } from './session-problems.ts'

/** The metrics and alerts for MQTT sessions. */
export const mqttMonitor: FeatureFactory<MetricsFeature & AlertFeature> = {
  name: 'mqtt-monitor',
  create: (broker) => ({
    metrics() {
      let backlogs: Promise<BacklogTotals> | undefined
      return boundTo(sessionMetrics, {
        broker,
        get backlogs() {
          backlogs ??= sumBacklogs(broker)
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
