import { MqError } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { CAUSES, reasonOf } from '../../protocol/message/dead-letter-reason.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { dlqTopicOf } from '../../protocol/model/names.ts'
import { allowMissingTopic, type BrokerAddress } from '../cluster/cluster.ts'
import { Failover } from '../cluster/failover.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { deletion } from '../deletion.ts'
import { Partitioning, partitionerOption } from '../dialects/partitioning.ts'
import { assertGroupExists } from '../groups/group-progress.ts'
import { DecodedRows } from '../messages/decoded-rows.ts'
import { checkCause, windowOf } from '../messages/message-filter.ts'
import { lineOf, listRowFormatter, messageRecord } from '../messages/message-text.ts'
import {
  checkMasters,
  checkRetryTarget,
  type DeadLetterFilter,
  isSelected,
  readDeadLetters,
  redrive,
} from '../messages/resend/redrive.ts'
import {
  originTopicOf,
  RedrivenCopies,
  type RedriveTarget,
  redriveTargets,
  targetTopicOf,
} from '../messages/resend/redriven-copies.ts'
import { type FoundMessage, foundAt, TopicScan } from '../messages/topic-scan.ts'
import { flag, type InputOf, integer, oneOf, optionalInteger, required, text, timeOption } from '../option.ts'
import { countText } from '../output/rows.ts'
import { groupSummaries } from '../reports/group-summaries.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { resourceOf } from '../resource-name.ts'
import { vhostOption, withVariants } from '../variants.ts'
import { done, type Output, type Row, record, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { requestPurge } from './purge-verb.ts'

const COUNT_RANGE = { min: 1, max: 1_000_000_000 }

/** The number of listed dead letters whose redriven copies are looked up concurrently. */
const CONCURRENT_LOOKUPS = 8

/** A dead letter with a body above this size ends a batch of concurrent lookups, to limit the memory that they use. */
const BATCHED_BODY_BYTES_MAX = 1024 * 1024

const RATE_RANGE = { min: 1, max: 1_000_000 }

const deadLetterOptions = {
  group: required('group', 'name of the group; or of a queue, such as Queue:ActiveMQ.DLQ'),
  vhost: vhostOption,
  from: timeOption('only messages that became dead letters at or after this time'),
  to: timeOption('only messages that became dead letters before this time'),
  key: text('key', 'only messages with this key, or routing key'),
  grep: {
    ...text('text', 'only messages whose body, keys or reason contain this'),
    parse(name: string, value: string): string | undefined {
      if (value !== '') return value
      throw new MqError('invalidParameter', `${name} must not be empty, because that selects every message`)
    },
  },
  cause: text('cause', 'only messages with this cause, such as rejected'),
  origin: text('name', 'only messages from this topic, or that died in this queue'),
  id: text('id', 'only this message, by its unique id or by its offset id here or in its first topic'),
}

function deadLetterRow(message: MessageExt, row: Row): Row {
  return { origin: originTopicOf(message) ?? '(unknown)', ...reasonOf(message.properties), ...row }
}

const listVerb = verb('dlq', 'list', {
  about: 'list the dead letters of a group or in a queue',
  empty: ({ group }) => `Group ${group} has no dead letters that match.`,
  options: {
    ...deadLetterOptions,
    max: integer(100, COUNT_RANGE, 'maximum number of dead letters'),
    newestFirst: flag('begin with the newest dead letters'),
  },
  positional: ['group'],
  api: { changes: false, rows: 'DeadLetter' },
  mcp: {
    about:
      'The dead letters of a group: messages that it failed to handle, with their first topic, cause and reason, and whether they were redriven.',
    paging: 'skip',
  },
  async run(context, input) {
    const rows: Row[] = []
    const rowOf = listRowFormatter(context)
    const decoded = new DecodedRows(context)
    const wasSent = redrivenCheck(context, input.group)
    for await (const part of deadLetterBatches(
      context,
      deadLetterFilterOf(context, input),
      input.newestFirst,
    )) {
      const areSent = await mapConcurrently(part, wasSent)
      for (const [at, found] of part.entries())
        rows.push({
          ...deadLetterRow(found.message, await decoded.ofTopic(rowOf(found), found.message)),
          isRedriven: areSent[at],
        })
    }
    if (rows.length === 0) await assertGroupExists(context.cluster, input.group, {})
    const columns = [
      'origin',
      'queue',
      'offset',
      'id',
      'tag',
      'keys',
      'stored',
      'retries',
      'isRedriven',
      'cause',
      'reason',
      'body',
    ]
    return {
      ...table(rows, columns),
      spare: ['id', 'queue', 'offset', 'retries', 'tag', 'isRedriven', 'stored'],
      shown: { isRedriven: { heading: 'redriven' } },
    }
  },
})

const redriveVerb = verb('dlq', 'redrive', {
  about: 'send dead letters again: to their group, or to the queue where each died',
  options: {
    ...deadLetterOptions,
    target: oneOf(
      'retry',
      redriveTargets,
      'retry: only to the group. origin: to the first topic, and so to all its groups',
    ),
    max: integer(1_000_000_000, COUNT_RANGE, 'maximum number of dead letters to send'),
    rate: optionalInteger(RATE_RANGE, 'dead letters per second'),
    partitioner: partitionerOption,
    again: flag('also send those that were already sent'),
    dryRun: flag('only list them, and count those that would be sent'),
  },
  positional: ['group'],
  api: { changes: true, rows: 'DeadLetter', record: 'Redrive' },
  mcp: {
    about:
      'Delivers dead letters of a group again. Fix the cause of their failure first. Those that were sent before are skipped, so an interrupted call can be repeated.',
    onlyAdds: true,
  },
  async run(context, input) {
    const choice = deadLetterFilterOf(context, input)
    const partitioning = new Partitioning(context.dialects, input.partitioner)
    if (input.target === 'retry') await checkRetryTarget(context, input.group)
    if (input.dryRun) return dryRun(context, choice, input)
    const { target, rate, again } = input
    const { counts, hopeless, reason } = await redrive(context, choice, { target, rate, again, partitioning })
    if (counts.matched === 0) await assertGroupExists(context.cluster, input.group, {})
    const advice = [
      `${countText(counts.failed, 'dead letter')} could not be sent.`,
      hopeless > 0 &&
        `Another run cannot help ${hopeless} of them: see the reasons above. Your program can read them from the topic ${dlqTopicOf(input.group)}.`,
      hopeless < counts.failed && `Run the command again${hopeless > 0 ? ' for the others' : ''}.`,
      hopeless < counts.failed && `The last reason: ${reason}`,
    ]
    if (context.signal.aborted && counts.failed === 0)
      context.warn('The redrive was interrupted. Run it again to send the rest.')
    const failure = counts.failed > 0 ? advice.filter(Boolean).join(' ') : undefined
    return { ...record({ ...counts }), failure }
  },
})

const deleteVerb: Verb = withVariants(
  deletion('dlq', 'delete', {
    isMissing: ({ code }) => code === 'notFound',
    about: 'delete selected or all dead letters of a group, or in a queue',
    options: {
      ...deadLetterOptions,
      max: optionalInteger(COUNT_RANGE, 'maximum number of dead letters to delete'),
      dryRun: flag('only count them'),
    },
    positional: ['group'],
    destroys: ({ dryRun, group }) => (dryRun ? undefined : (resourceOf(group)?.name ?? group)),
    effect: ({ group }) => `This deletes the selected dead letters of ${group}.`,
    async question(context, input) {
      const preview = await deleteVerb.run(context, { ...input, dryRun: true })
      return preview.kind === 'done' ? String(preview.text) : ''
    },
    api: { changes: true, record: 'DeletedLetters' },
    mcp: { about: 'Deletes selected or all dead letters of a group, or in a queue. This cannot be undone.' },
    async run(context, { dryRun, group, ...selection }) {
      const choice = deadLetterFilterOf(context, {
        ...selection,
        group,
        max: selection.max ?? COUNT_RANGE.max,
      })
      const code = dryRun ? RequestCode.TERN_PREVIEW_PURGE : RequestCode.TERN_PURGE_TOPIC
      const messages = Object.values(selection).some((value) => value !== undefined)
        ? await deleteSelected(context, choice, dryRun)
        : ((await requestPurge(context, code, dlqTopicOf(group)).catch(allowMissingTopic)) ?? 0)
      if (messages === 0) await assertGroupExists(context.cluster, group, {})
      const action = dryRun ? 'This deletes' : 'Deleted'
      return done(`${action} ${countText(messages, 'dead letter')} of group ${group}.`, { messages })
    },
  }),
)

const summaryVerb = verb('dlq', 'summary', {
  about: 'list the groups and queues that have dead letters',
  empty: 'No dead letters were found.',
  options: {},
  api: { changes: false, rows: 'DeadLetterSource' },
  mcp: {
    about:
      'Where dead letters are, in all protocols. Pass a group, or Queue: and a queue with its vhost, to dlq_list.',
    paging: 'skip',
  },
  async run(context) {
    let rows: Row[] = (await groupSummaries(new ReportingCluster(context), {}, 'ages'))
      .filter(({ deadLetters }) => deadLetters !== 0)
      .map(({ deadLetters, deadLettersOpen, group }) => ({ group, deadLetters, deadLettersOpen }))
    for (const broker of await context.cluster.masters())
      rows = rows.concat(await queueRowsOf(context, broker))
    const nameOf = ({ group, queueName }: Row): string => String(group ?? queueName)
    rows.sort(
      (one, other) =>
        Number(other.deadLettersOpen ?? 0) - Number(one.deadLettersOpen ?? 0) ||
        (nameOf(one) < nameOf(other) ? -1 : 1),
    )
    return {
      ...table(rows, ['group', 'queueName', 'vhost', 'deadLetters', 'deadLettersOpen']),
      shown: { queueName: { heading: 'queue' }, deadLettersOpen: { heading: 'not redriven' } },
    }
  },
})

export const dlqVerbs: readonly Verb[] = [
  summaryVerb,
  withVariants(listVerb),
  withVariants(redriveVerb),
  deleteVerb,
]

async function queueRowsOf(context: VerbContext, broker: BrokerAddress): Promise<Row[]> {
  const modules = await context.modules()
  try {
    const found = await Promise.all(
      modules.map((each) => each.deadLetterQueues?.(context.cluster, broker) ?? []),
    )
    return found.flat().map(({ deadLetters, queue, vhost }) => ({
      queueName: queue,
      vhost,
      deadLetters,
      deadLettersOpen: deadLetters,
    }))
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    context.warn(`the queues of ${broker.brokerName} are missing: ${error.message}`)
    return []
  }
}

/** Deletes the selected dead letters of a group, or checks that it may. @returns their number */
async function deleteSelected(
  context: VerbContext,
  choice: DeadLetterFilter,
  isDryRun: boolean,
): Promise<number> {
  const failover = new Failover(context)
  const code = isDryRun ? RequestCode.TERN_PREVIEW_GROUP_LETTERS : RequestCode.TERN_DELETE_GROUP_LETTERS
  let count = 0
  for await (const { messages, place } of readDeadLetters(context, choice, failover, () => count)) {
    const { queueId, topic } = place.queue
    const body = Buffer.from(JSON.stringify({ offsets: messages.map(({ queueOffset }) => queueOffset) }))
    const request = (): Promise<unknown> =>
      context.cluster.broker(place.address, code, { topic, queueId }, body)
    const isDone = await failover.run(place, request).catch((error: unknown) => {
      if (count > 0 && !isDryRun)
        context.warn(`${countText(count, 'dead letter')} had been deleted before the failure`)
      throw error
    })
    if (isDone) count += messages.length
  }
  if (context.signal.aborted) context.warn('The command was interrupted. Run it again for the rest.')
  return count
}

/** Yields the selected dead letters in small batches. */
async function* deadLetterBatches(
  context: VerbContext,
  choice: DeadLetterFilter,
  isNewestFirst: boolean,
): AsyncGenerator<FoundMessage[]> {
  const { group, fromMs, toMs, max } = choice
  const order = {
    topic: dlqTopicOf(group),
    order: isNewestFirst ? 'newest' : 'queues',
    fromMs,
    toMs,
  } as const
  const scan = await TopicScan.open(context, order).catch(allowMissingTopic)
  const part: FoundMessage[] = []
  for (let count = 0; count < max; ) {
    const found = await scan?.next()
    if (!found) break
    if (!isSelected(context, found.message, choice)) continue
    count++
    if (part.push(found) === CONCURRENT_LOOKUPS || found.message.body.length > BATCHED_BODY_BYTES_MAX)
      yield part.splice(0)
  }
  yield part
}

/** Returns a function that checks whether a dead letter was redriven. Its result is undefined without permission. */
function redrivenCheck(
  { cluster }: VerbContext,
  group: string,
): (found: FoundMessage) => Promise<boolean | undefined> {
  let isRefused = false
  const refused = (error: unknown): undefined => {
    if (!(error instanceof ClientError) || error.code !== 'noPermission') throw error
    isRefused = true
  }
  const copies = new RedrivenCopies(cluster, group)
  const check = async (found: FoundMessage): Promise<boolean> =>
    (await copies.has(found, 'retry')) || copies.has(found, 'origin')
  return async (found) => (isRefused ? undefined : check(found).catch(refused))
}

/** Yields the selected dead letters in batches, each marked with whether it was already redriven to `target`. */
async function* batchesWithRedriveState(
  context: VerbContext,
  choice: DeadLetterFilter,
  target: RedriveTarget,
  taken: () => number,
): AsyncGenerator<{ found: FoundMessage; isSent: boolean }[]> {
  const failover = new Failover(context)
  for await (const { messages, place } of readDeadLetters(context, choice, failover, taken)) {
    const checked = await failover.run(place, () => {
      const copies = new RedrivenCopies(context.cluster, choice.group)
      return mapConcurrently(messages, async (message) => {
        const found = foundAt(place, message)
        return { found, isSent: await copies.has(found, target) }
      })
    })
    yield checked ?? []
  }
}

/** Lists the dead letters, and counts what a redrive would do with them. */
async function dryRun(
  context: VerbContext,
  choice: DeadLetterFilter,
  { target, again }: { readonly target: RedriveTarget; readonly again: boolean },
): Promise<Output> {
  const { cluster, spelling } = context
  const { group } = choice
  await checkMasters(context, group)
  const counts = { matched: 0, wouldSend: 0, redriven: 0, skipped: 0, failed: 0 }
  for await (const part of batchesWithRedriveState(context, choice, target, () => counts.wouldSend)) {
    for (const { found, isSent } of part) {
      counts.matched++
      if (targetTopicOf(found.message, group, target) === undefined) counts.failed++
      else counts[isSent && !again ? 'skipped' : 'wouldSend']++
      const row: Row = { ...deadLetterRow(found.message, messageRecord(found, context)), isRedriven: isSent }
      const origin = String(row.origin)
      await spelling.loadFor('topic', [origin])
      context.print(
        row,
        `${spelling.shownName('topic', origin)} ${lineOf(row, row.id, ...(isSent ? ['(redriven)'] : []))}`,
      )
      await context.whenRead?.()
    }
  }
  if (counts.matched === 0) await assertGroupExists(cluster, group, {})
  return record(counts)
}

function deadLetterFilterOf(
  { clock, spelling }: VerbContext,
  input: InputOf<typeof deadLetterOptions> & { readonly max: number },
): DeadLetterFilter {
  const { cause, grep, group, key, id, max } = input
  checkCause(cause, CAUSES)
  const origin = input.origin && spelling.stored('topic', input.origin)
  return { group, key, id, max, cause, grep, origin, ...windowOf(input, clock.nowMs()) }
}
