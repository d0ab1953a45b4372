import { mismatchAdvice } from '../../protocol/body/consumer-connection.ts'
import type { Backlog } from '../../protocol/body/reports.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import { type BlockedQueue, blockedQueuesText, PENDING_COMMAND } from '../groups/blocked-queues.ts'
import { countText, spanText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import { groupHealthOf, isSlow } from './group-health.ts'
import { type GroupSummary, queuesOf } from './group-summaries.ts'
import { byTopic } from './merge.ts'
import type { Problem } from './problem.ts'

/**
 * Lists a consumer group's problems. Names the stuck queue if the summary includes queues.
 * @param holds the open Kafka transactions that block the group
 */
export function groupProblems(
  summary: GroupSummary,
  stuckMs: number,
  holds: readonly BlockedQueue[] = [],
): Problem[] {
  return [
    ...backlogProblems(summary, stuckMs, holds),
    ...noMembersProblems(summary),
    ...unsubscribedProblems(summary),
    ...memberProblems(summary),
    ...deadLetterProblems(summary),
  ]
}

/** Reports a group that is stuck or disabled. */
export function backlogProblems(
  summary: GroupSummary,
  stuckMs: number,
  holds: readonly BlockedQueue[],
): Problem[] {
  const { group, lag = 0 } = summary
  const state = groupHealthOf(summary, stuckMs)
  if (lag === 0 || (state !== 'disabled' && state !== 'stuck')) return []
  const topic = worstTopicOf(summary, state === 'stuck' ? 'stalledMs' : 'lag')
  const about = { group, topic, count: lag }
  const unread = unreadText(summary)
  if (state === 'disabled') {
    const finding = `Consuming is disabled for group ${group}, which has ${unread}.`
    const command = ternmqCommand('group', 'create', group, '--enable', 'true')
    return [{ severity: 'warning', kind: 'groupDisabled', ...about, finding, command }]
  }
  const stuck = { kind: 'stuck', ...about, ...findStuckQueue(summary, topic, stuckMs) } as const
  if (holds.length === 0) return [{ ...stuck, command: ternmqCommand('group', 'queues', group) }]
  return [{ ...stuck, finding: `${stuck.finding} ${blockedQueuesText(holds)}`, command: PENDING_COMMAND }]
}

/** Reports a group that has no consumers but unread messages, retries or redriven dead letters. */
export function noMembersProblems(summary: GroupSummary): Problem[] {
  const { group, lag = 0, retryLag = 0 } = summary
  if (lag + retryLag === 0 || groupHealthOf(summary, Number.POSITIVE_INFINITY) !== 'noMembers') return []
  const unread = lag > 0 ? unreadText(summary) : `${countText(retryLag, 'unread message')} in its retry topic`
  const finding = `No consumer of group ${group} is connected, and it has ${unread}.`
  const about = lag > 0 ? { topic: worstTopicOf(summary, 'lag'), count: lag } : { count: retryLag }
  const command = ternmqCommand('group', 'queues', group)
  return [{ severity: 'critical', kind: 'noMembers', group, ...about, finding, command }]
}

function worstTopicOf({ topics }: GroupSummary, by: 'lag' | 'stalledMs'): string | undefined {
  return topics.toSorted((one, other) => (other[by] ?? 0) - (one[by] ?? 0))[0]?.topic
}

/** Finds the queue where a stuck group makes no progress, and whether it progresses in other queues. */
function findStuckQueue(
  summary: GroupSummary,
  topic: string | undefined,
  stuckMs: number,
): Pick<Problem, 'severity' | 'finding' | 'broker' | 'queue' | 'client'> {
  const queues = queuesOf(summary).filter((each) => !isRetryTopic(each.topic))
  const stalled = queues.filter(({ lag, stalledMs = -1 }) => lag && stalledMs >= stuckMs)
  const first = stalled.find((each) => each.topic === topic && each.stalledMs === summary.stalledMs)
  const isMoving = queues.some(({ committed, unmovedMs = stuckMs }) => committed && unmovedMs < stuckMs)
  const where = first ? `queue ${first.queue} of ${topic} on ${first.broker}` : `a queue of ${topic}`
  const sentences = [
    `Group ${summary.group} has made no progress in ${where} for ${spanText(summary.stalledMs ?? 0)}, and has ${unreadText(summary)}.`,
    first?.client && `The queue belongs to member ${first.client}.`,
    stalled.length > 1 && `It stands still in ${countText(stalled.length, 'queue')}.`,
    isMoving && 'It makes progress in other queues.',
  ]
  const finding = sentences.filter(Boolean).join(' ')
  return {
    severity: isMoving ? 'warning' : 'critical',
    broker: first?.broker,
    queue: first?.queue,
    ...(first?.client && { client: first.client }),
    finding,
  }
}

function unsubscribedProblems({ group, parts }: GroupSummary): Problem[] {
  return byTopic(parts.flatMap(({ report }) => report.unsubscribed ?? [])).map(
    ({ lag = 0, topic }): Problem => {
      const finding = `Group ${group} has ${countText(lag, 'unread message')} in ${topic}, but no member subscribes to it, and no other group reads it. Subscribe to it, or skip the messages.`
      const command = ternmqCommand('offset', 'show', group, topic)
      return { severity: 'warning', kind: 'unsubscribed', group, topic, count: lag, finding, command }
    },
  )
}

function memberProblems({ contradictions = [], group, members = [] }: GroupSummary): Problem[] {
  const command = ternmqCommand('group', 'members', group)
  const problems = members
    .filter((member) => isSlow(member, members))
    .map((member): Problem => {
      const { address, client, inFlight, inFlightMs = 0, lag } = member
      const what =
        inFlight === undefined
          ? unreadText(member)
          : `${countText(inFlight, 'message')} in flight, the oldest for ${spanText(inFlightMs)}`
      const finding = `Member ${client} of group ${group} is far behind the others, with ${what}.`
      const count = inFlight ?? lag
      return { severity: 'warning', kind: 'slowMember', group, client, address, count, finding, command }
    })
  const [first] = contradictions
  if (!first) return problems
  const finding = `The members of group ${group} contradict each other: ${first.text}. ${mismatchAdvice[first.kind].effect}.`
  return [...problems, { severity: 'warning', kind: 'contradiction', group, finding, command }]
}

export function deadLetterProblems({ deadLetters = 0, deadLettersOpen, group }: GroupSummary): Problem[] {
  const count = deadLettersOpen ?? deadLetters
  if (count === 0) return []
  const which = deadLettersOpen === undefined ? '' : ` that ${count === 1 ? 'was' : 'were'} not sent again`
  const finding = `Group ${group} has ${countText(count, 'dead letter')}${which}.`
  const command = ternmqCommand('dlq', 'redrive', group, '--dry-run')
  return [{ severity: 'warning', kind: 'deadLetters', group, count, finding, command }]
}

export function unreadText({ ageMs, lag = 0 }: Backlog): string {
  return `${countText(lag, 'unread message')}${ageMs === undefined ? '' : `, the oldest from ${spanText(ageMs)} ago`}`
}
