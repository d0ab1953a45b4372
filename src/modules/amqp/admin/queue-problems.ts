import { countText } from '../../../admin/output/rows.ts'
import { ternmqCommand } from '../../../admin/output/shell-words.ts'
import { commandFor } from '../../../admin/reports/destination-problems.ts'
import type { Problem } from '../../../admin/reports/problem.ts'
import type { QueueFigures, QueueReport } from '../model/types/vhost-reports.ts'

export function queueProblems(broker: string, report: QueueReport | undefined): Problem[] {
  if (!report) return []
  return [
    ...engineProblems(broker, report),
    ...report.largest.flatMap((queue) => problemsOfQueue(broker, queue)),
  ]
}

/** Returns the problems of the queue engine, which affect all queues of a broker. */
export function engineProblems(
  broker: string,
  { blockedCount, lostCount, problem, refusal }: QueueReport,
): Problem[] {
  const about = { severity: 'critical', broker, command: ternmqCommand('doctor') } as const
  const blocked = `${broker} blocks ${countText(blockedCount, 'publishing connection')}: ${refusal}.`
  const lost = `The queues of ${broker} have lost ${countText(lostCount, 'message')} that could not be read.`
  const problems: Problem[] = [
    { ...about, kind: 'blockedPublishers', count: blockedCount, finding: blocked },
    { ...about, kind: 'lostMessages', count: lostCount, finding: lost },
  ]
  if (problem !== undefined) problems.push({ ...about, kind: 'queuesDown', finding: `${broker} ${problem}.` })
  return problems.filter(({ count }) => count !== 0)
}

export function problemsOfQueue(broker: string, figures: QueueFigures): Problem[] {
  const { consumers, purpose, queue: queueName, ready: count, vhost } = figures
  if (count === 0 || consumers > 0 || purpose === 'delay') return []
  const about = { broker, vhost, queueName, count, command: queueCommand('browse', figures) }
  if (purpose === 'plain')
    return [
      {
        ...about,
        severity: 'warning',
        kind: 'noConsumers',
        finding: `${readyCountText(figures)} and no consumer.`,
      },
    ]
  const finding = `${readyCountText(figures)} of a queue whose definition was lost by damage.`
  return [{ ...about, severity: 'critical', kind: 'recoveredMessages', finding }]
}

export function readyCountText({ queue, ready, vhost }: QueueFigures): string {
  return `Queue ${queue} in virtual host ${vhost} has ${countText(ready, 'ready message')}`
}

export function queueCommand(name: string, { queue, vhost }: QueueFigures): string {
  return commandFor(['queue', name], { name: queue, vhost })
}
