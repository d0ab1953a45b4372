import { problemOf } from '../admin/reports/destination-problems.ts'
import { Destinations, TROUBLES_MAX } from '../broker/admin/reports/destinations.ts'
import type { Broker } from '../broker/broker.ts'
import { subjectOfQueue } from '../protocol/body/alerts.ts'
import { STUCK_MS, TROUBLE_KINDS, withoutClient } from '../protocol/model/destinations.ts'
import { type AlertReading, readingsOf } from './reading.ts'

/** Returns one check result for each problem of a queue, exchange or session, and for each open alert of one. */
export async function destinationReadings(broker: Broker): Promise<AlertReading[]> {
  const troubles = await Destinations.of(broker).troubles(STUCK_MS, () => true)
  const readings = new Map<string, AlertReading>()
  const put = (reading: AlertReading): unknown => readings.set(`${reading.kind} ${reading.subject}`, reading)
  // A subject that is missing from a full list can still have its problem.
  const complete = TROUBLE_KINDS.filter(
    (kind) => broker.queues.isServing && troubles.filter((each) => each.kind === kind).length < TROUBLES_MAX,
  )
  for (const { kind: name, subject } of broker.alerts.open) {
    const kind = TROUBLE_KINDS.find((each) => each === name)
    if (kind) put({ kind, subject, state: complete.includes(kind) ? 'fine' : 'undecided' })
  }
  // In reverse, so that the alert of a queue describes the consumer with the most messages.
  for (const trouble of troubles.toReversed()) {
    const { name, vhost } = trouble.at
    const subject = vhost === undefined ? name : subjectOfQueue({ queue: name, vhost })
    // An alert has one text for all readers, and not all may see users and addresses.
    const problem = problemOf(broker.settings.brokerName, withoutClient(trouble))
    if (problem) readingsOf([trouble.kind], subject, [problem]).forEach(put)
  }
  return [...readings.values()]
}
