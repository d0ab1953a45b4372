import { ReportSlices } from '../../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../../broker/broker.ts'
import { mqttModel } from './mqtt-model.ts'
import type { SessionsReport } from './types/admin-reports.ts'

export interface BacklogTotals {
  messages: number
  bytes: number
  inFlight: number
  longest: number
  shared: number
}

/** Returns the totals of all MQTT sessions, in constant time. */
export function sessionsReport(broker: Broker): SessionsReport {
  const { host } = broker
  const {
    sessions: { counts, totals },
  } = broker.feature(mqttModel)
  const { dropped: drops, lastLimitMs, received, refused: refusals, sent } = totals
  const limitAgeMs = lastLimitMs === 0 ? undefined : Math.max(host.clock.nowMs() - lastLimitMs, 0)
  return { ...counts, received, sent, drops, refusals, limitAgeMs }
}

/**
 * Sums the backlogs of all sessions, in time slices. A broker that does not serve them reports zeros.
 * @throws MqError busy if the broker stops meanwhile
 */
export async function sumBacklogs(broker: Broker): Promise<BacklogTotals> {
  const sums = { messages: 0, bytes: 0, inFlight: 0, longest: 0, shared: 0 }
  if (!broker.queues.isServing) return sums
  const [{ reports }, slices] = [broker.feature(mqttModel).sessions, new ReportSlices(broker)]
  for (const id of reports.ids()) {
    const { backlog = 0, backlogBytes = 0, inFlight = 0 } = reports.session(id) ?? {}
    sums.messages += backlog
    sums.bytes += backlogBytes
    sums.inFlight += inFlight
    sums.longest = Math.max(sums.longest, backlog)
    if (slices.isDue()) await slices.pause()
  }
  for (const { backlog } of reports.shares()) {
    sums.shared += backlog
    if (slices.isDue()) await slices.pause()
  }
  return sums
}
