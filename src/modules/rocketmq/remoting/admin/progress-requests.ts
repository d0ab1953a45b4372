import { asChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import {
  both,
  ifPresent,
  onCluster,
  onGroup,
  onTopic,
  onTopics,
  unlessVisibleOnly,
} from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { requireOffsetRoom } from '../../../../broker/topics/offsets/offset-room.ts'
import { readsOf } from '../../../../broker/topics/offsets/slave-commits.ts'
import { brokerConsumeStatsJson, consumeStatsJson } from '../../../../protocol/body/consume-stats.ts'
import { consumeTimeSpansJson, OWN_RETENTION } from '../../../../protocol/body/consume-time-span.ts'
import { allOffsetsJson, encodeDelayOffsets } from '../../../../protocol/body/consumer-offsets-body.ts'
import { offsetChangesJson, previewJson } from '../../../../protocol/body/offset-moves.ts'
import {
  correctionOffsetsJson,
  type OffsetTable,
  offsetListJsonForCpp,
  offsetTableJson,
} from '../../../../protocol/body/offset-table.ts'
import { FRAME_LENGTH_MAX } from '../../../../protocol/frame/frame.ts'
import { Language } from '../../../../protocol/frame/language.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { PROGRESS_PAGES } from '../../../../protocol/frame/table-pages.ts'
import { writeInSteps } from '../../../../protocol/json/sliced-json.ts'
import { ConsumeProgress, type ProgressRequest } from '../../model/admin/consume-progress.ts'
import { OffsetReset, type ResetRequest } from '../../model/admin/offset-reset.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { ClientCalls } from '../clients/connections.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { inSteps } from '../in-steps.ts'
import { queuesResponse, tableBody, tableTooLargeError, WholeTableEncoder } from '../reply/whole-tables.ts'

/** Size of one page of the consume progress report. Small enough to respond in time if all queues must be opened. */
const PAGE_BYTES = 512 * 1024

export const progressRequests = {
  GET_CONSUME_STATS: asQuery(
    both(
      onGroup('consumerGroup', 'Get'),
      ifPresent('topic', onTopic('topic', 'Get')),
      onTopics('topicList', 'Get'),
    ),
  ),
  GET_BROKER_CONSUME_STATS: asQuery(unlessVisibleOnly(onCluster('Get'))),
  QUERY_CONSUME_TIME_SPAN: asQuery(both(onTopic('topic', 'Get'), onGroup('group', 'Get'))),
  QUERY_CORRECTION_OFFSET: asQuery(both(onTopic('topic', 'Get'), onGroup('compareGroup', 'Get'))),
  CLONE_GROUP_OFFSET: asChange(
    both(
      onGroup('srcGroup', 'Get', 'Update'),
      onGroup('destGroup', 'Update'),
      ifPresent('topic', onTopic('topic', 'Update')),
    ),
  ),
  GET_ALL_CONSUMER_OFFSET: asQuery(onCluster('Get', 'List')),
  GET_ALL_DELAY_OFFSET: asQuery(onCluster('Get', 'List')),
  INVOKE_BROKER_TO_RESET_OFFSET: asChange(both(onTopic('topic', 'Update'), onGroup('group', 'Update'))),
  TERN_PREVIEW_OFFSET_RESET: asQuery(both(onTopic('topic', 'Get'), onGroup('group', 'Get'))),
  // These need the cluster permission, because they concern all consumer groups.
  TERN_LIST_OFFSET_CHANGES: asQuery(onCluster('Get')),
  TERN_UNDO_OFFSET_CHANGE: asChange(onCluster('Update')),
} satisfies RequestDeclarations

/** Requests that read and change the offsets of groups (docs/protocol/requests.md#administration). */
export function consumeProgressHandlers(
  broker: Broker,
  calls: ClientCalls,
  senders: SenderPermissions,
): HandlersByCode {
  const progress = new ConsumeProgress(broker)
  const words = { entries: 'offsets', advice: 'request them group by group (ternmq group progress)' }
  const allOffsets = new WholeTableEncoder(broker.host.clock, words, () =>
    allOffsetsJson(broker.offsets.list(), readsOf(broker.tableCopies.ownCommits())),
  )
  return {
    ...resetHandlers(broker, calls),
    [RequestCode.GET_CONSUME_STATS]: async (request) => {
      const topics = listOf(request.optionalText('topicList'), ';')
      const topic = request.optionalText('topic') || undefined
      const stats = await progress.ofGroup(request.text('consumerGroup'), topics, topic)
      const ofGroup = { entries: "group's offsets", advice: 'ask for one topic at a time' }
      return { body: await tableBody(consumeStatsJson(stats), broker.host.clock, ofGroup) }
    },
    [RequestCode.GET_BROKER_CONSUME_STATS]: async (request) => {
      const wanted = { ...progressRequestOf(request), visible: senders.visibleInReports(request) }
      const { next, stats } = await progress.ofBroker(wanted)
      if (next && !request.boolean(PROGRESS_PAGES.isPaged)) throw tableTooLargeError(words)
      return {
        body: await tableBody(brokerConsumeStatsJson(stats), broker.host.clock, words),
        ...(next && {
          extFields: { [PROGRESS_PAGES.group]: next.group, [PROGRESS_PAGES.topic]: next.topic },
        }),
      }
    },
    [RequestCode.QUERY_CONSUME_TIME_SPAN]: async (request) => {
      const [group, topic] = [request.text('group'), request.text('topic')]
      const response = await queuesResponse(
        broker,
        consumeTimeSpansJson(await progress.timeSpans(group, topic)),
      )
      const ms = progress.retentionMs(group, topic)
      return ms === undefined ? response : { ...response, extFields: { [OWN_RETENTION]: String(ms) } }
    },
    [RequestCode.QUERY_CORRECTION_OFFSET]: inSteps(broker, function* (request) {
      const passedOver = new Set(listOf(request.optionalText('filterGroups'), ','))
      const offsets = yield* progress.corrections(
        request.text('topic'),
        request.text('compareGroup'),
        passedOver,
      )
      return queuesResponse(broker, correctionOffsetsJson(offsets))
    }),
    [RequestCode.CLONE_GROUP_OFFSET]: inSteps(broker, function* (request) {
      const topic = request.optionalText('topic') || undefined
      const [source, target] = [request.text('srcGroup'), request.text('destGroup')]
      requireOffsetRoom(broker)
      yield* progress.cloning(source, target, topic, request.boolean('offline'))
      // Check the offset table's size limit again, because the cloned offsets may have reached it.
      requireOffsetRoom(broker)
      return {}
    }),
    [RequestCode.GET_ALL_CONSUMER_OFFSET]: async () => ({ body: await allOffsets.body() }),
    [RequestCode.GET_ALL_DELAY_OFFSET]: () => ({
      body: encodeDelayOffsets(broker.feature(rocketmqModel).delays.body),
    }),
  }
}

function resetHandlers(broker: Broker, calls: ClientCalls): HandlersByCode {
  const { longRequests } = broker
  const reset = new OffsetReset(broker)
  return {
    [RequestCode.INVOKE_BROKER_TO_RESET_OFFSET]: async (request) => {
      const wanted = resetOf(request)
      // TernMQ's CLI sets this for a group that exists, even if only on another broker.
      if (request.boolean('isKnownGroup') && broker.topics.get(wanted.topic))
        broker.groups.getOrCreate(wanted.group)
      reset.checkMovable(wanted.group)
      const table = await reset.plan(wanted)
      requireOffsetRoom(broker)
      if (broker.settings.useServerSideResetOffset ?? true)
        await longRequests.run(request, reset.applying(wanted, table))
      else {
        await longRequests.run(request, pushingReset(broker, calls, wanted, table))
        await longRequests.run(request, reset.recordingReset(wanted, table))
      }
      requireOffsetRoom(broker)
      return queuesResponse(broker, offsetTableJson(table))
    },
    [RequestCode.TERN_PREVIEW_OFFSET_RESET]: async (request) => {
      const wanted = resetOf(request)
      const moves = await longRequests.run(request, reset.previewing(wanted, await reset.plan(wanted)))
      return queuesResponse(broker, previewJson(moves))
    },
    [RequestCode.TERN_LIST_OFFSET_CHANGES]: (request) => {
      const [group, topic] = [request.optionalText('group'), request.optionalText('topic')]
      const changes = broker.offsetChanges
        .list()
        .filter((each) => (group ?? each.group) === each.group && (topic ?? each.topic) === each.topic)
      return queuesResponse(broker, offsetChangesJson(changes))
    },
    [RequestCode.TERN_UNDO_OFFSET_CHANGE]: inSteps(broker, function* (request) {
      requireOffsetRoom(broker)
      const change = yield* reset.undoing(request.integer('id'))
      requireOffsetRoom(broker)
      const extFields = { group: change.group, topic: change.topic }
      return queuesResponse(broker, offsetChangesJson([change])).then((response) => ({
        ...response,
        extFields,
      }))
    }),
  }
}

/**
 * Instructs the clients of the group to reset their offsets (RESET_CONSUMER_CLIENT_OFFSET).
 * @throws MqError consumerNotOnline
 */
function* pushingReset(
  { clients }: Broker,
  calls: ClientCalls,
  wanted: ResetRequest,
  table: OffsetTable,
): Steps {
  const { group, timestampMs, topic } = wanted
  const members = clients.consumerGroup(group)?.clients ?? []
  if (members.length === 0) {
    throw new MqError(
      'consumerNotOnline',
      `no consumer of group ${group} is connected; its offsets in topic ${topic} were not changed`,
    )
  }
  const code = RequestCode.RESET_CONSUMER_CLIENT_OFFSET
  const extFields = { topic, group, timestamp: String(timestampMs), isForce: 'false', queueId: '-1' }
  const bodies = new Map<typeof offsetTableJson, Buffer>()
  for (const { connectionId, language } of members) {
    const jsonOf = language === Language.CPP ? offsetListJsonForCpp : offsetTableJson
    const body = bodies.get(jsonOf) ?? Buffer.concat(yield* writeInSteps(jsonOf(table), {}))
    bodies.set(jsonOf, body)
    yield
    calls.sendOneway(connectionId, { code, extFields, body })
  }
}

function progressRequestOf(request: Request): ProgressRequest {
  return {
    isOrderOnly: request.boolean('isOrder'),
    from: {
      group: request.optionalText(PROGRESS_PAGES.group) ?? '',
      topic: request.optionalText(PROGRESS_PAGES.topic) ?? '',
    },
    bytesMax: request.boolean(PROGRESS_PAGES.isPaged) ? PAGE_BYTES : FRAME_LENGTH_MAX,
  }
}

function resetOf(request: Request): ResetRequest {
  const offset = request.optionalInteger('offset', -1)
  const queueId = request.optionalInteger('queueId', -1)
  return {
    group: request.text('group'),
    topic: request.text('topic'),
    timestampMs: request.integer('timestamp'),
    // The Java client does not send isForce with an explicit offset.
    isForced: request.boolean('isForce') || (queueId >= 0 && offset >= 0),
    queueId,
    offset: offset < 0 ? undefined : offset,
  }
}

/** Splits a list in a field. Empty if the field is absent or empty. */
function listOf(text: string | undefined, separator: string): string[] {
  return (text ?? '').split(separator).filter((part) => part !== '')
}
