import type { Problem } from '../../../admin/reports/problem.ts'
import { engineProblems, problemsOfQueue, queueCommand, readyText } from './queue-problems.ts'
import { sessionProblems } from '../../mqtt/admin/session-problems.ts'
import type { Broker } from '../../../broker/broker.ts'
import { figuresOf, LARGEST_MAX } from '../model/queue-census.ts'
import { sessionsReport } from '../../mqtt/model/session-census.ts'
import {
  type AlertKind,
  isAboutQueue,
  QUEUE_PROBLEM_KINDS,
  queueOfSubject,
  subjectOfQueue,
} from '../../../protocol/body/alerts.ts'
import type { QueueFigures, QueueReport } from '../model/types/host-reports.ts'
import type { Reading } from '../../../alerts/alert-book.ts'
import { ratioOf, stateBelow } from '../../../alerts/group-readings.ts'

const ENGINE_KINDS = ['queuesDown', 'blockedPublishers', 'lostMessages'] as const

/** The readings of the sessions, of the queues with an open alert, and of the largest other ones. */
export function* queueReadings(
  broker: Broker,
  report: QueueReport,
  backlogLimit: number,
): Generator<Reading[]> {
  const { brokerName } = broker.settings
  yield readingsOf(ENGINE_KINDS, brokerName, engineProblems(brokerName, report))
  yield readingsOf(['droppedMessages'], brokerName, sessionProblems(brokerName, sessionsReport(broker)))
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

function readingsOf(kinds: readonly AlertKind[], subject: string, problems: readonly Problem[]): Reading[] {
  return kinds.map((kind) => {
    const problem = problems.find((each) => each.kind === kind)
    if (!problem) return { kind, subject, state: 'fine' }
    const { command, count: value, finding, severity } = problem
    const unit = kind === 'blockedPublishers' ? 'connections' : 'messages'
    return { kind, subject, state: { severity, ...(value && { value, limit: 1, unit }), finding, command } }
  })
}

function backlogState(figures: QueueFigures, limit: number): Reading['state'] {
  const ratio = ratioOf(figures.ready, limit)
  if (ratio < 1) return stateBelow(ratio)
  const [finding, command] = [`${readyText(figures)}.`, queueCommand('consumers', figures)]
  return { severity: 'warning', value: figures.ready, limit, unit: 'messages', finding, command }
}
