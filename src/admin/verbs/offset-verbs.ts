import type { Clock } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import { decodeOffsetChanges, decodePreview, type OffsetChange } from '../../protocol/body/offset-moves.ts'
import { decodeOffsetTable } from '../../protocol/body/offset-table.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { listOfAll } from '../cluster/ask-all.ts'
import type { BrokerAddress, Cluster, Fields } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { assertGroupExists, isBroadcasting } from '../groups/group-progress.ts'
import { flag, optionalInteger, required, requiredInteger, text, timeMs, timeOption } from '../option.ts'
import { byBrokerAndQueue, countText, namesOf, timeCells } from '../output/rows.ts'
import { done, JsonOnly, type Output, type Row, table, type Verb, verb } from '../verb.ts'
import { retryNotes, skipRetries } from './skipped-retries.ts'

const ALL_QUEUES = -1
const END = -1

const COLUMNS = ['broker', 'queue', 'before', 'now', 'messages']

/** The hint shown if a broker lacks the undo feature: only TernMQ brokers store previous offsets. */
const requirementHint =
  'Only TernMQ brokers store previous offsets. With RocketMQ, save the output of ternmq offset show before a reset, and restore it with ternmq offset reset --queue N --offset N --broker NAME.'

const groupAndTopicOptions = {
  group: required('group', 'name of the consumer group'),
  topic: required('topic', 'name of the topic'),
}

const showVerb = verb('offset', 'show', {
  about: 'show the committed offsets of a group in a topic',
  empty: ({ topic }) => `Topic ${topic} has no queues.`,
  options: groupAndTopicOptions,
  positional: ['group', 'topic'],
  api: { changes: false, rows: 'QueueOffset' },
  async run({ cluster }, { group, topic }) {
    return table(await offsetsOfGroup(cluster, group, topic))
  },
})

export const resetVerb: Verb = verb('offset', 'reset', {
  about: 'move a group to a time, to the beginning or end of a topic, or one queue to an offset',
  empty: 'No queue matches. Nothing was changed.',
  options: {
    ...groupAndTopicOptions,
    to: timeOption('target: earliest, latest or a time', ['earliest', 'latest', '-1']),
    queue: optionalInteger({ min: 0, max: 65_536 }, 'only this queue'),
    offset: optionalInteger({ min: 0, max: Number.MAX_SAFE_INTEGER }, 'with --queue: the new offset'),
    broker: text('broker', 'with --queue: its broker, by name or host:port'),
    preview: flag('only show the changes'),
  },
  positional: ['group', 'topic'],
  mqadmin: {
    name: 'resetOffsetByTime',
    flags: {
      'g,group': 'group',
      't,topic': 'topic',
      's,timestamp': 'to',
      'b,broker': 'broker',
      'q,queue': 'queue',
      'o,offset': 'offset',
      'f,force': '',
      'c,cplus': '',
    },
  },
  api: { changes: true, rows: 'MovedOffset' },
  mcp: {
    about:
      'Moves a group in a topic: back to consume messages again, or forward to skip them. In each row, a positive number of messages is consumed again, a negative one skipped. offset_undo reverses it.',
  },
  async run({ cluster, clock }, input) {
    const { group, topic, to, queue, offset } = input
    if (to === undefined && offset === undefined)
      throw new ClientError('invalidParameter', 'Missing target: give --to <time>, or --queue and --offset.')
    if (offset !== undefined && queue === undefined)
      throw new ClientError('invalidParameter', 'Missing --queue: each queue has its own offsets.')
    const timestampMs = to === undefined ? 0 : targetMs(to, clock.nowMs())
    const before = await offsetsOfGroup(cluster, group, topic)
    const brokers = input.preview
      ? cluster.changeableBrokers(await readableBrokersFor(cluster, input))
      : await mastersFor(cluster, input)
    const fields = { topic, group, timestamp: timestampMs, queueId: queue ?? ALL_QUEUES, offset }
    const planned = await fetchResetPreview(cluster, { brokers, fields })
    const known = new Set(before.map(queueKeyOf))
    const closed = planned.filter((row) => !known.has(queueKeyOf(row)))
    if (!input.preview)
      return resetOffsets(cluster, { group, topic, before: [...before, ...closed] }, { brokers, fields })
    const chosen = await rowsOfBrokers(cluster, before, brokers)
    const open = await previewRows(cluster, chosen, { topic, timestampMs, queue, offset, planned })
    if (queue !== undefined && open.length + closed.length === 0)
      throw new ClientError('notFound', `Topic ${topic} has no queue ${queue}.`)
    const rows = [...open, ...closed.map((row) => movedRow(row, Number(row.after)))]
    if (await isBroadcasting(cluster, group, brokers)) return broadcastTable(group, rows)
    return table(rows, COLUMNS, unknownCountNotes(group, rows))
  },
})

const skipVerb = verb('offset', 'skip', {
  about: 'move a group to the end of a topic, so that it skips all unread messages',
  empty: 'No queue matches. Nothing was changed.',
  options: {
    ...groupAndTopicOptions,
    retries: flag('also drop its retries and unacknowledged messages of the topic, which cannot be undone'),
  },
  positional: ['group', 'topic'],
  destroys: ({ group }) => group,
  effect: ({ group, retries }) =>
    `This skips all unread messages${retries ? ' and retries' : ''} of ${group}.`,
  async question({ cluster }, input) {
    const { group, topic } = input
    const rows = await offsetsOfGroup(cluster, group, topic)
    const brokers = await cluster.readableBrokersOf(topic)
    // Preview the reset, so that the command fails before the confirmation if the brokers would refuse it.
    await fetchResetPreview(cluster, { brokers, fields: { topic, group, timestamp: END } })
    const unread = rows.reduce(
      (sum, { lag, maxOffset, minOffset }) => sum + Number(lag ?? Number(maxOffset) - Number(minOffset)),
      0,
    )
    const skipped = `Group ${group} will skip ${countText(unread, 'unread message')} of ${topic}.`
    return [skipped, ...(await retryNotes(cluster, brokers, input))].join(' ')
  },
  mqadmin: {
    name: 'skipAccumulatedMessage',
    flags: { 'g,group': 'group', 't,topic': 'topic', 'f,force': '', 'c,cluster': '' },
  },
  api: { changes: true, rows: 'MovedOffset' },
  mcp: {
    about:
      'Moves a group to the end of a topic. It skips all messages that it has not read. offset_undo reverses it, except retries.',
  },
  async run({ cluster }, input) {
    const { group, topic } = input
    const before = await offsetsOfGroup(cluster, group, topic)
    const fields = { topic, group, timestamp: END }
    const brokers = await cluster.mastersOf(topic)
    const moved = await resetOffsets(cluster, { group, topic, before }, { brokers, fields })
    const notes = await retryNotes(cluster, brokers, input)
    if (input.retries) await skipRetries(cluster, brokers, input)
    return table(moved.rows, COLUMNS, [moved.note ?? [], notes].flat())
  },
})

const cloneVerb = verb('offset', 'clone', {
  about: 'copy the offsets of a group to another group',
  options: {
    from: required('group', 'group to copy from'),
    to: required('group', 'group to copy to'),
    topic: required('topic', 'name of the topic'),
  },
  positional: ['from', 'to', 'topic'],
  mqadmin: {
    name: 'cloneGroupOffset',
    flags: { 's,srcGroup': 'from', 'd,destGroup': 'to', 't,topic': 'topic', 'o,offline': '' },
  },
  api: {
    changes: true,
    record: 'ClonedOffsets',
    present: { words: 'offset show', renamed: { group: 'to' } },
  },
  mcp: { about: 'Replaces the offsets of a group in a topic by those of another group.' },
  async run({ cluster }, { from, to, topic }) {
    const brokers = await cluster.mastersOf(topic)
    if ((await offsetsOfGroup(cluster, from, topic)).every(({ committed }) => committed === undefined))
      throw new ClientError('notFound', `Group ${from} has no offsets in topic ${topic}. Nothing was copied.`)
    for (const { address } of brokers) {
      const fields = { srcGroup: from, destGroup: to, topic, offline: false }
      await cluster.broker(address, RequestCode.CLONE_GROUP_OFFSET, fields)
    }
    return done(`Copied the offsets of ${from} to ${to} (topic ${topic}).`, { from, to, topic })
  },
})

const changesVerb = verb('offset', 'changes', {
  about: 'list changes of offsets that can be undone, the newest first (TernMQ brokers only)',
  empty: 'No changes of offsets are stored.',
  options: {
    group: text('group', 'only this consumer group'),
    topic: text('topic', 'only this topic'),
    broker: text('broker', 'only this broker, by name or host:port'),
  },
  needs: requirementHint,
  api: { changes: false, rows: 'OffsetChange' },
  mcp: {
    about: 'Recent changes of the offsets of groups, with the id and broker that offset_undo needs.',
    paging: 'skip',
  },
  async run(context, { group, topic, broker }) {
    const { cluster, clock } = context
    const { items, failure } = await listOfAll(
      context,
      await cluster.masters({ broker }),
      async ({ address, brokerName }) => {
        const { body } = await cluster.broker(address, RequestCode.TERN_LIST_OFFSET_CHANGES, { group, topic })
        return decodeOffsetChanges(body).map((change) => changeRow(change, brokerName, clock))
      },
    )
    return { ...table(items, ['broker', 'id', 'kind', 'group', 'topic', 'queues', 'at']), failure }
  },
})

const undoVerb = verb('offset', 'undo', {
  about: 'restore the offsets before a reset, a copy or an undo (see `offset changes`)',
  empty: 'Nothing was changed.',
  options: {
    id: requiredInteger({ min: 1, max: Number.MAX_SAFE_INTEGER }, 'id of the change'),
    broker: text('broker', 'broker of the change, by name or host:port. Required if there are several'),
  },
  positional: ['id'],
  needs: requirementHint,
  api: {
    changes: true,
    rows: 'MovedOffset',
    does: 'restore the offsets before that change',
    present: { words: 'offset changes', by: 'id' },
  },
  mcp: { about: 'Restores the offsets before a change on one broker. offset_changes lists the changes.' },
  async run({ cluster }, { id, broker }) {
    const [only, ...others] = await cluster.masters({ broker })
    if (!only || others.length > 0)
      throw new ClientError('invalidParameter', 'Missing --broker: each broker has its own ids.')
    const { body } = await cluster.broker(only.address, RequestCode.TERN_UNDO_OFFSET_CHANGE, { id })
    const rows = decodeOffsetChanges(body).flatMap(({ moves }) =>
      moves.map(({ queueId, before, after }) => ({
        broker: only.brokerName,
        queue: queueId,
        before,
        now: after,
      })),
    )
    return table(rows, ['broker', 'queue', 'before', 'now'])
  },
})

export const offsetVerbs: readonly Verb[] = [showVerb, resetVerb, skipVerb, cloneVerb, changesVerb, undoVerb]

type Table = Output & { kind: 'table' }

interface ResetScope {
  readonly topic: string
  readonly broker: string | undefined
}

function mastersFor(cluster: Cluster, { topic, broker }: ResetScope): Promise<BrokerAddress[]> {
  return broker === undefined ? cluster.mastersOf(topic) : cluster.masters({ broker })
}

function readableBrokersFor(cluster: Cluster, { topic, broker }: ResetScope): Promise<BrokerAddress[]> {
  return broker === undefined ? cluster.readableBrokersOf(topic) : cluster.readableBrokers({ broker })
}

/** The timestamps for the named reset targets. As in mqadmin, 0 means earliest and -1 latest. */
const NAMED_RESET_TARGETS: Readonly<Record<string, number>> = { earliest: 0, latest: END, '-1': END }

function targetMs(to: string, nowMs: number): number {
  return NAMED_RESET_TARGETS[to] ?? timeMs(to, nowMs)
}

/** A consumer group and its offsets in a topic before a reset. */
interface OffsetsBeforeReset {
  readonly group: string
  readonly topic: string
  readonly before: readonly Row[]
}

/**
 * Resets a consumer group's offsets on its brokers.
 * @returns one row per queue, and the commands that undo the reset
 */
async function resetOffsets(
  cluster: Cluster,
  { group, topic, before }: OffsetsBeforeReset,
  { brokers, fields }: { brokers: readonly BrokerAddress[]; fields: Fields },
): Promise<Table> {
  const moved = new Map<string, number>()
  for (const { address } of brokers) {
    const request = { ...fields, isForce: true, isKnownGroup: true }
    const { body } = await cluster.broker(address, RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, request)
    if (body.length === 0) continue
    for (const [{ brokerName, queueId }, now] of decodeOffsetTable(body))
      moved.set(`${brokerName}/${queueId}`, now)
  }
  const rows = movedRows(before, moved)
  if (await isBroadcasting(cluster, group, brokers)) return broadcastTable(group, rows)
  const hasMoved = rows.some(({ before: was, now }) => was !== now)
  const ids = hasMoved ? await undoIds(cluster, { group, topic }, brokers) : new Map<string, number>()
  const commands = ids
    ? [...ids].map(([broker, id]) => `undo ${id} --broker ${broker}`)
    : rows
        .filter((row) => row.before !== undefined && row.before !== row.now)
        .map(
          (row) =>
            `reset ${group} ${topic} --broker ${row.broker} --queue ${row.queue} --offset ${row.before}`,
        )
  const idOf = ({ broker }: Row): number | undefined =>
    ids?.get(brokers.length === 1 ? namesOf(brokers) : String(broker))
  return table(
    rows.map((row) => ({ ...row, undoId: new JsonOnly(idOf(row)) })),
    COLUMNS,
    [...unknownCountNotes(group, rows), ...commands.map((command) => `To undo: ternmq offset ${command}`)],
  )
}

/** The table for a broadcasting group. Omits the broker's offsets, because such consumers keep their own. */
function broadcastTable(group: string, rows: readonly Row[]): Table {
  return table(
    rows.map((row) => ({ ...row, before: undefined, messages: undefined })),
    COLUMNS,
    `Group ${group} broadcasts: each member keeps its own offsets. So it is unknown how many messages they consume again or skip, and there is no undo.`,
  )
}

function unknownCountNotes(group: string, rows: readonly Row[]): string[] {
  const count = rows.filter(({ messages }) => messages === undefined).length
  const text = `Group ${group} has no earlier offset in ${countText(count, 'queue')}, so the number of messages there is unknown.`
  return count === 0 ? [] : [text]
}

/** Returns the id of each broker's newest offset change. Undefined if the brokers store no previous offsets. */
async function undoIds(
  cluster: Cluster,
  fields: Fields,
  brokers: readonly BrokerAddress[],
): Promise<Map<string, number> | undefined> {
  try {
    const ids = new Map<string, number>()
    for (const { address, brokerName } of brokers) {
      const { body } = await cluster.broker(address, RequestCode.TERN_LIST_OFFSET_CHANGES, fields)
      const [newest] = decodeOffsetChanges(body)
      if (newest) ids.set(brokerName, newest.id)
    }
    return ids
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notSupported') return undefined
    throw error
  }
}

function changeRow(change: OffsetChange, broker: string, clock: Clock): Row {
  const { group, id, kind, moves, timestampMs, topic } = change
  return { broker, id, kind, group, topic, queues: moves.length, ...timeCells('at', timestampMs, clock) }
}

/**
 * Returns a group's committed offset and lag in each queue of a topic.
 * @throws ClientError groupNotExist if the group has no such offsets and does not exist
 */
async function offsetsOfGroup(cluster: Cluster, group: string, topic: string): Promise<Row[]> {
  const { admin } = cluster.client
  const rows = await mapConcurrently(await cluster.physicalQueues(topic), async (queue): Promise<Row> => {
    const [committed, minOffset, maxOffset] = await Promise.all([
      admin.committedOffset(group, queue),
      admin.minOffset(queue),
      admin.maxOffset(queue),
    ])
    const lag = committed === undefined ? undefined : maxOffset - committed
    return { broker: queue.brokerName, queue: queue.queueId, committed, minOffset, maxOffset, lag }
  })
  if (rows.every(({ committed }) => committed === undefined)) await assertGroupExists(cluster, group, {})
  return rows.toSorted(byBrokerAndQueue)
}

/**
 * Asks TernMQ brokers to preview a reset, including queues that the topic no longer has and that the reset would
 * reopen. Empty for RocketMQ.
 */
async function fetchResetPreview(
  cluster: Cluster,
  { brokers, fields }: { brokers: readonly BrokerAddress[]; fields: Fields },
): Promise<Row[]> {
  const rows: Row[] = []
  for (const { address, brokerName: broker } of brokers) {
    try {
      const request = { ...fields, isForce: true }
      const { body } = await cluster.broker(address, RequestCode.TERN_PREVIEW_OFFSET_RESET, request)
      for (const { after, before: committed, maxOffset, queueId: queue } of decodePreview(body))
        rows.push({ broker, queue, committed, after, reached: committed ?? maxOffset })
    } catch (error) {
      const isNone = error instanceof ClientError && ['notSupported', 'groupNotExist'].includes(error.code)
      if (!isNone) throw error
    }
  }
  return rows
}

function queueKeyOf({ broker, queue }: Row): string {
  return `${broker}/${queue}`
}

/** Keeps only the rows of `brokers`. A broker selected by address is first resolved to its registered name. */
async function rowsOfBrokers(
  cluster: Cluster,
  rows: readonly Row[],
  brokers: readonly BrokerAddress[],
): Promise<Row[]> {
  const registered = await cluster.brokers()
  const names = brokers.map(
    (each) => (registered.find(({ address }) => address === each.address) ?? each).brokerName,
  )
  return rows.filter(({ broker }) => names.includes(String(broker)))
}

/** Returns one row per queue with the offset that a reset would set, as looked up on the brokers. */
async function previewRows(
  cluster: Cluster,
  before: readonly Row[],
  to: {
    topic: string
    timestampMs: number
    queue: number | undefined
    offset: number | undefined
    planned: readonly Row[]
  },
): Promise<Row[]> {
  const planned = new Map(to.planned.map((row) => [queueKeyOf(row), Number(row.after)]))
  const chosen = before.filter(({ queue }) => to.queue === undefined || to.queue === queue)
  return mapConcurrently(chosen, async ({ broker, queue: queueId, committed, minOffset, maxOffset }) => {
    const after = planned.get(queueKeyOf({ broker, queue: queueId }))
    // Prefer the broker's preview: only the broker knows where a partition begins for a Kafka group.
    if (after !== undefined) return movedRow({ broker, queue: queueId, committed }, after)
    if (to.offset !== undefined && (to.offset < Number(minOffset) || to.offset > Number(maxOffset)))
      throw new ClientError(
        'invalidParameter',
        `--offset must be from ${minOffset} to ${maxOffset} in queue ${queueId} of ${broker}, got ${to.offset}`,
      )
    const queue: MessageQueue = { topic: to.topic, brokerName: String(broker), queueId: Number(queueId) }
    const { admin } = cluster.client
    const isEnd = to.timestampMs === END
    const now =
      to.offset ?? (isEnd ? await admin.maxOffset(queue) : await admin.searchOffset(queue, to.timestampMs))
    return movedRow({ broker, queue: queueId, committed }, now)
  })
}

function movedRows(before: readonly Row[], moved: ReadonlyMap<string, number>): Row[] {
  return before.flatMap((row) => {
    const now = moved.get(queueKeyOf(row))
    return now === undefined ? [] : [movedRow(row, now)]
  })
}

/**
 * Builds a queue's row. `messages` counts those consumed again (positive) or skipped (negative), if known. In a queue
 * that the topic no longer has, a group without an offset counts as being at the end.
 */
function movedRow({ broker, queue, committed, reached = committed }: Row, now: number): Row {
  return {
    broker,
    queue,
    before: committed,
    now,
    messages: reached === undefined ? undefined : Number(reached) - now,
  }
}
