import { MqError } from '../../base/errors.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { isDlqTopic } from '../../protocol/model/names.ts'
import { isMaster, isUnreachableError } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { sharedQueuesAt } from '../cluster/scoped-cluster.ts'
import { countText } from '../output/rows.ts'
import { JsonOnly, type Preview, type VerbContext } from '../verb.ts'
import { topicReportsAt } from './broker-reports.ts'
import { groupSummaries } from './group-summaries.ts'
import { pendingAt, pendingSum, pendingText } from './pending-text.ts'
import { ReportingCluster, type ReportScope } from './reporting-cluster.ts'
import { type GroupLag, topicRows } from './topic-summaries.ts'

/** Builds the preview for deleting a topic: the effect, and how many messages would be lost. */
export function topicLosses(
  context: VerbContext,
  scope: ReportScope & { readonly topic: string },
  effect: string,
): Promise<Preview> {
  const survey = new ReportingCluster(context)
  return previewOf(survey, scope, effect, async (pending) => {
    await warnOfDownGroups(context, scope)
    const [row = {}] = await topicRows(survey, scope, true)
    const what = isDlqTopic(scope.topic) ? 'dead letter' : 'message'
    const lost = `Lost: ${countOrUnknownText(row.messages as number | undefined, what)}${await retainedRecordsText(survey, scope)}.${pending && ` Pending: ${pending}.`}`
    const unread = ((row.groupList as JsonOnly).toJSON() as readonly GroupLag[])
      .filter(({ lag }) => lag !== 0)
      .sort((one, other) => (other.lag ?? 0) - (one.lag ?? 0))
      .map(({ group, lag }) => `${lag ?? 'an unknown number'} by ${group}`)
    if (unread.length > 0) return `${lost} Unread: ${firstFew(unread).join(', ')}.`
    if (row.groups === 0) return `${lost} No group was found that consumes it.`
    return pending ? lost : `${lost} Its groups have read all.`
  })
}

/** Warns that a topic deletion also applies to broker groups that are down, whose messages cannot be counted now. */
async function warnOfDownGroups(
  { cluster, warn }: VerbContext,
  scope: ReportScope & { readonly topic: string },
): Promise<void> {
  const listed = scope.broker === undefined ? await cluster.selectedBrokers(scope) : []
  const lists = await mapConcurrently(listed.filter(isMaster), ({ address }) =>
    sharedQueuesAt(cluster, address, scope.topic).catch((error) => {
      // Ignore an unreachable broker here, because the topic report warns of it.
      if (isUnreachableError(error)) return undefined
      throw error
    }),
  )
  const groups = new Set(
    lists.flatMap((items = []) => items.map((item) => item.slice(0, item.lastIndexOf(':')))),
  )
  for (const group of groups)
    if (!listed.some(({ brokerName }) => brokerName === group))
      warn(`${group} is down. Its messages are not counted, and are deleted when it returns.`)
}

/** Builds the preview for deleting a group: the effect, and how many messages would be lost or left unread. */
export function groupLosses(
  context: VerbContext,
  scope: ReportScope & { readonly group: string; readonly offsets: boolean },
  effect: string,
): Promise<Preview> {
  const survey = new ReportingCluster(context)
  return previewOf(survey, scope, effect, async (all) => {
    const [group] = await groupSummaries(survey, scope, 'ages')
    const kept = scope.offsets ? '' : ' Without --offsets, popped messages and their retries stay.'
    const pending = all && ` Pending in all: ${all}.${kept}`
    const open = group?.deadLettersOpen ? ` (${group.deadLettersOpen} not redriven)` : ''
    const letters = `${countOrUnknownText(group?.deadLetters, 'dead letter')}${open}`
    const retries = `${countOrUnknownText(group?.retryLag, 'message')} in its retry topic`
    // A group without offsets has no lag.
    const lag = group?.topics.length === 0 && !group.isBroadcasting ? 0 : group?.lag
    return `Lost: ${letters} and ${retries}.${pending} Left in its topics: ${countOrUnknownText(lag, 'unread message')}.`
  })
}

/** Describes the old Kafka records, kept by the topic's retention, that deleting the topic would lose. May be empty. */
async function retainedRecordsText(survey: ReportingCluster, scope: ReportScope): Promise<string> {
  const wanted = { topic: scope.topic, withSystem: true }
  const parts = await survey.collect(scope, (broker) => topicReportsAt(survey, broker, wanted))
  const count = parts
    .flatMap(({ reports }) => reports)
    .reduce((sum, { keptOffsets = 0 }) => sum + keptOffsets, 0)
  return count === 0 ? '' : `, and up to ${countText(count, 'retained record')} for Kafka consumers`
}

function countOrUnknownText(count: number | undefined, what: string): string {
  return count === undefined ? `an unknown number of ${what}s` : countText(count, what)
}

/** @param losses describes the losses; gets a text about pending messages, which is empty if there are none */
async function previewOf(
  survey: ReportingCluster,
  scope: ReportScope,
  effect: string,
  losses: (pending: string) => Promise<string>,
): Promise<Preview> {
  try {
    const parts = await survey.collect(scope, async (broker) => [await pendingAt(survey, broker, scope)])
    const counts = parts.flatMap(({ reports }) => reports)
    const record = { pending: new JsonOnly(pendingSum(counts)) }
    return { text: `${effect} ${await losses(pendingText(counts))}`, record }
  } catch (error) {
    // A user may be allowed to delete what it may not read, so a failed count must not block the preview.
    if (!(error instanceof MqError)) throw error
    return { text: `${effect} The messages could not be counted: ${error.message.replace(/\.$/, '')}.` }
  }
}
