import { asChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import {
  both,
  ifPresent,
  onCluster,
  onConsumed,
  oneOrAll,
  onGroup,
  onTopic,
  READ_ACTIONS,
} from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { Destinations } from '../../../../broker/admin/reports/destinations.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { encodeKafkaTransactions } from '../../../../protocol/body/kafka-transactions.ts'
import { encodeMessageProgress } from '../../../../protocol/body/message-progress.ts'
import { encodePendingCounts } from '../../../../protocol/body/pending-counts.ts'
import {
  type DelayCount,
  encodePendingList,
  PENDING_COUNT_MAX,
  type PendingDelay,
  type PendingList,
} from '../../../../protocol/body/pending-messages.ts'
import { encodeKindOfRecord } from '../../../../protocol/body/record-kind.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { DestinationName } from '../../../../protocol/model/destinations.ts'
import { NOTHING_VISIBLE, type Visibility } from '../../../contract/management.ts'
import { messageProgress } from '../../model/admin/message-progress.ts'
import { countPending } from '../../model/admin/pending-counts.ts'
import { countDelays, listDelays } from '../../model/admin/pending-delays.ts'
import { listTransactions } from '../../model/admin/pending-transactions.ts'
import { kindOfRecord } from '../../model/admin/record-kind.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { listKafkaTransactions, listOldestPerQueue } from './kafka-transactions.ts'

export const pendingRequests = {
  TERN_LIST_DELAYS: asQuery(onCluster('Get')),
  TERN_COUNT_DELAYS: asQuery(onCluster('Get')),
  TERN_LIST_TRANSACTIONS: asQuery(onCluster('Get')),
  TERN_LIST_KAFKA_TRANSACTIONS: asQuery(oneOrAll('topic', onTopic('topic', ...READ_ACTIONS))),
  TERN_GET_RECORD_KIND: asQuery(onTopic('topic', ...READ_ACTIONS)),
  TERN_GET_MESSAGE_PROGRESS: asQuery(onConsumed('Get')),
  TERN_COUNT_PENDING: asQuery(
    both(ifPresent('topic', onTopic('topic', 'Get')), ifPresent('group', onGroup('group', 'Get'))),
  ),
  TERN_SKIP_RETRIES: asChange(both(onTopic('topic', 'Update'), onGroup('group', 'Update'))),
} satisfies RequestDeclarations

/** Handles requests about delayed messages, open transactions, and messages that a group has not consumed. */
export function pendingHandlers(
  broker: Broker,
  senders: SenderPermissions,
  visibilityOf: (request: Request) => Visibility = () => NOTHING_VISIBLE,
): HandlersByCode {
  const delayersFor = (request: Request): Delayers => {
    const visibility = visibilityOf(request)
    return new Map(
      [...Destinations.of(broker).delayers()].filter(([, exchange]) => visibility.sees(exchange)),
    )
  }
  return {
    [RequestCode.TERN_LIST_DELAYS]: async (request) => {
      const [wanted, isReadable] = [request.optionalText('topic'), senders.readableTopics(request)]
      const isShown = (topic: string): boolean => (wanted ?? topic) === topic && isReadable(topic)
      const [caller, delayers] = [senders.callerOf(request), delayersFor(request)]
      const list = await listDelays(broker, isShown, countOf(request), caller, (topic) => delayers.has(topic))
      return { body: encodeDelays(list, delayers) }
    },
    [RequestCode.TERN_COUNT_DELAYS]: async (request) => ({
      body: encodeDelays(await countDelays(broker, senders.readableTopics(request)), delayersFor(request)),
    }),
    [RequestCode.TERN_LIST_TRANSACTIONS]: async (request) => ({
      body: encodePendingList(
        await listTransactions(
          broker,
          { group: request.optionalText('group'), isShown: senders.readableTopics(request) },
          countOf(request),
        ),
      ),
    }),
    [RequestCode.TERN_LIST_KAFKA_TRANSACTIONS]: (request) => {
      const topic = request.optionalText('topic')
      if (topic) return { body: encodeKafkaTransactions(listOldestPerQueue(broker, topic)) }
      const wanted = { id: request.optionalText('group'), isShown: senders.readableTopics(request) }
      return { body: encodeKafkaTransactions(listKafkaTransactions(broker, wanted, countOf(request))) }
    },
    [RequestCode.TERN_COUNT_PENDING]: async (request) => {
      const [group, topic] = ['group', 'topic'].map((name) => request.optionalText(name) || undefined)
      if (!group && !topic)
        throw new MqError('invalidParameter', 'the request needs a topic, a group or both')
      return { body: encodePendingCounts(await countPending(broker, { group, topic })) }
    },
    [RequestCode.TERN_SKIP_RETRIES]: (request) =>
      broker.deletions.skipRetries(request.text('group'), request.text('topic'))?.then(() => ({})) ?? {},
    [RequestCode.TERN_GET_RECORD_KIND]: async (request) => {
      const queue = { topic: request.text('topic'), queueId: request.integer('queueId') }
      return { body: encodeKindOfRecord(await kindOfRecord(broker, queue, request.integer('offset'))) }
    },
    [RequestCode.TERN_GET_MESSAGE_PROGRESS]: async (request) => {
      const queue = {
        group: request.text('consumerGroup'),
        topic: request.text('topic'),
        queueId: request.integer('queueId'),
      }
      return { body: encodeMessageProgress(await messageProgress(broker, queue, request.integer('offset'))) }
    },
  }
}

/** Reads the maximum number of entries that a request asks for. @throws MqError invalidParameter */
function countOf(request: Request): number {
  const count = request.integer('maxNum')
  if (count >= 1 && count <= PENDING_COUNT_MAX) return count
  throw new MqError('invalidParameter', `maxNum must be from 1 to ${PENDING_COUNT_MAX}, got ${count}`)
}

/** The exchanges that a sender may see, by the private topic for which their delayed messages wait. */
type Delayers = ReadonlyMap<string, DestinationName>

function encodeDelays(list: PendingList<PendingDelay | DelayCount>, delayers: Delayers): Buffer {
  const entries = list.entries.map((entry) => {
    const at = delayers.get(entry.topic ?? '')
    return at ? { ...entry, exchange: at.name, vhost: at.vhost } : entry
  })
  return encodePendingList({ ...list, entries })
}
