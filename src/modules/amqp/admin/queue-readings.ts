import { type AlertReading, ratioOf, readingsOf, stateBelowLimit } from '../../../alerts/reading.ts'
import type { Broker } from '../../../broker/broker.ts'
import {
  isAboutQueue,
  QUEUE_PROBLEM_KINDS,
  queueOfSubject,
  subjectOfQueue,
} from '../../../protocol/body/alerts.ts'
import { figuresOf, LARGEST_MAX, queueCensus } from '../model/queue-census.ts'
import type { QueueFigures } from '../model/types/vhost-reports.ts'
import { engineProblems, problemsOfQueue, queueCommand, readyCountText } from './queue-problems.ts'

const ENGINE_PROBLEM_KINDS = ['queuesDown', 'blockedPublishers', 'lostMessages'] as const

/** Yields alert readings for the queue engine, the queues with an open alert, and the largest other queues. */
export async function* queueReadings(broker: Broker, backlogLimit: number): AsyncGenerator<AlertReading[]> {
  const report = await queueCensus(broker)
  const { brokerName } = broker.settings
  yield readingsOf(ENGINE_PROBLEM_KINDS, brokerName, engineProblems(brokerName, report))
  const open = broker.alerts.open.filter(isAboutQueue)
  if (!broker.queues.isServing) {
    yield open.map(({ kind, subject }) => ({ kind, subject, state: 'undecided' }))
    return
  }
  const subjects = new Set(open.map(({ subject }) => subject))
  for (const figures of report.largest)
    if (subjects.size < LARGEST_MAX || figures.purpose === 'recovered') subjects.add(subjectOfQueue(figures))
  for (const subject of subjects) {
    const queue = broker.queues.find(...queueOfSubject(subject))
    if (!queue) continue
    const figures = figuresOf(broker, queue)
    yield readingsOf(QUEUE_PROBLEM_KINDS, subject, problemsOfQueue(brokerName, figures))
    yield [{ kind: 'queueBacklog', subject, state: backlogState(figures, backlogLimit) }]
  }
}

function backlogState(figures: QueueFigures, limit: number): AlertReading['state'] {
  const ratio = ratioOf(figures.ready, limit)
  if (ratio < 1) return stateBelowLimit(ratio)
  const [finding, command] = [`${readyCountText(figures)}.`, queueCommand('consumers', figures)]
  return { severity: 'warning', value: figures.ready, limit, unit: 'messages', finding, command }
}
