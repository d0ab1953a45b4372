import { asLocalChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import {
  both,
  onCluster,
  onGroup,
  onRecord,
  onTopic,
  READ_ACTIONS,
  type RightsRequest,
} from '../../../../auth/requests/rights.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Client, ConsumerGroup } from '../../../../broker/topics/clients/consumer-group.ts'
import type { ClientConnection } from '../../../../protocol/body/client-connection.ts'
import { type ClientKind, languageFor } from '../../../../protocol/body/client-kind.ts'
import {
  type ConsumerConnection,
  consumerConnectionJson,
} from '../../../../protocol/body/consumer-connection.ts'
import { decodeConsumerStatus, encodeConsumerStatusTable } from '../../../../protocol/body/offset-table.ts'
import {
  encodeProducerConnection,
  encodeProducerTable,
} from '../../../../protocol/body/producer-connection.ts'
import { encodeTopicList } from '../../../../protocol/body/topic-list.ts'
import { languageName } from '../../../../protocol/frame/language.ts'
import type { RemotingCommand } from '../../../../protocol/frame/remoting-command.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import { CLOSED_COUNT, RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { parseOffsetMessageId } from '../../../../protocol/message/message-id.ts'
import { LIST_IS_CUT, WITH_LISTED } from '../../../../protocol/model/listed-client.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import type { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import { NOTHING_VISIBLE, type Visibility } from '../../../contract/management.ts'
import { encodeGroupSubscription } from '../../model/bodies/group-subscription.ts'
import { subscriptionOf } from '../../model/pull/implicit-subscription.ts'
import { tableBody } from '../reply/whole-tables.ts'
import type { ClientChannels } from './client-channels.ts'
import { consumeResultOf, runningInfoOf } from './foreign-clients.ts'
import { listedClients } from './listed-clients.ts'

/** Sends requests from the broker to its clients. */
export type ClientCalls = Pick<ClientChannels, 'invoke' | 'sendOneway'>

/** Timeout for admin requests that the broker forwards to a client (RocketMQ's Broker2Client). */
const FORWARD_TIMEOUT_MS = 10_000
const OFFSET_QUERY_TIMEOUT_MS = 5000

const offsetOfId = ({ field }: RightsRequest): number => parseOffsetMessageId(field('msgId') ?? '').offset

export const connectionRequests = {
  GET_CONSUMER_CONNECTION_LIST: asQuery(onGroup('consumerGroup', 'Get')),
  GET_PRODUCER_CONNECTION_LIST: asQuery(onCluster('Get')),
  GET_ALL_PRODUCER_INFO: asQuery(onCluster('Get', 'List')),
  QUERY_TOPICS_BY_CONSUMER: asQuery(onGroup('group', 'Get')),
  QUERY_SUBSCRIPTION_BY_CONSUMER: asQuery(both(onTopic('topic', 'Get'), onGroup('group', 'Get'))),
  GET_CONSUMER_RUNNING_INFO: asQuery(onGroup('consumerGroup', 'Get')),
  CONSUME_MESSAGE_DIRECTLY: asLocalChange(
    both(onGroup('consumerGroup', 'Sub'), onRecord(offsetOfId, ...READ_ACTIONS)),
    { readsRecord: offsetOfId },
  ),
  TERN_CLOSE_CONNECTION: asLocalChange(onCluster('Update'), { atMember: 'own' }),
  INVOKE_BROKER_TO_GET_CONSUMER_STATUS: asQuery(both(onTopic('topic', 'Get'), onGroup('group', 'Get'))),
} satisfies RequestDeclarations

/**
 * Handles queries about connected clients, and requests that only a client can answer
 * (docs/protocol/requests.md#clients and #administration).
 */
export function connectionHandlers(
  broker: Broker,
  calls: ClientCalls,
  budget: ConnectionBudget,
  visibilityOf: (request: Request) => Visibility = () => NOTHING_VISIBLE,
): HandlersByCode {
  const { clients, offsets, settings } = broker
  return {
    ...forwardHandlers(broker, calls),
    [RequestCode.TERN_CLOSE_CONNECTION]: (request) => ({
      extFields: { [CLOSED_COUNT]: String(budget.closeFrom(request.text('clientAddr'))) },
    }),
    [RequestCode.GET_CONSUMER_CONNECTION_LIST]: async (request) => {
      const group = onlineGroup(broker, request.text('consumerGroup'))
      const { clock } = broker.host
      const words = { entries: "group's subscriptions", advice: 'ask for one topic at a time' }
      return {
        body: await tableBody(
          consumerConnectionJson(consumersOf(group, clock.nowMs(), request.version)),
          clock,
          words,
        ),
      }
    },
    [RequestCode.GET_PRODUCER_CONNECTION_LIST]: (request) => {
      const group = request.text('producerGroup')
      const producers = clients.producerClients(group)
      if (producers.length > 0)
        return {
          body: encodeProducerConnection(producers.map((client) => connectionOf(client, request.version))),
        }
      return { code: ResponseCode.SYSTEM_ERROR, remark: `the producer group[${group}] not exist` }
    },
    [RequestCode.GET_ALL_PRODUCER_INFO]: async (request) => {
      const { version } = request
      const visibility = request.boolean(WITH_LISTED) ? visibilityOf(request) : undefined
      const table = clients.producerGroupNames.map((group) => {
        const producers = clients.producers(group).map(({ client, heartbeatMs }) => ({
          clientId: client.clientId,
          remoteIP: `/${client.address}`,
          ...kindOf(client, version),
          lastUpdateTimestamp: heartbeatMs,
          user: client.user && visibility?.seesClientsOf?.(client.user) ? client.user : undefined,
        }))
        return [group, producers] as const
      })
      const found = visibility && (await listedClients(broker, visibility, request.optionalText('contains')))
      const body = encodeProducerTable(new Map(table), found?.listed)
      return { body, ...(found?.isCut && { extFields: { [LIST_IS_CUT]: 'true' } }) }
    },
    [RequestCode.QUERY_TOPICS_BY_CONSUMER]: (request) => {
      const { host, port } = settings.advertised
      return {
        body: encodeTopicList({
          topics: offsets.topicsOf(request.text('group')),
          brokerAddr: `${host}:${port}`,
        }),
      }
    },
    [RequestCode.QUERY_SUBSCRIPTION_BY_CONSUMER]: (request) => {
      const [group, topic] = [request.text('group'), request.text('topic')]
      const subscriptionData = subscriptionOf(broker, group, topic)
      return {
        body: encodeGroupSubscription({ group, topic, ...(subscriptionData && { subscriptionData }) }),
      }
    },
  }
}

/** Handles the admin requests that the broker forwards to a client. */
function forwardHandlers(broker: Broker, calls: ClientCalls): HandlersByCode {
  const { messages } = broker
  return {
    [RequestCode.GET_CONSUMER_RUNNING_INFO]: (request) => {
      const [group, clientId] = [request.text('consumerGroup'), request.text('clientId')]
      const client = onlineClient(broker, group, clientId)
      if (!client) return notOnlineResponse(group, clientId)
      const { popper } = client.channel
      if (isRemoting(client)) return forward(calls, client, { code: request.code, extFields: request.fields })
      const stacks = request.optionalText('jstackEnable') === 'true' ? popper?.stackTrace() : undefined
      return responseOrError(client, runningInfoOf(broker, onlineGroup(broker, group), client, stacks))
    },
    [RequestCode.CONSUME_MESSAGE_DIRECTLY]: (request) => {
      const [groupName, clientId] = [request.text('consumerGroup'), request.optionalText('clientId')]
      const client = onlineClient(broker, groupName, clientId)
      if (!client) return notOnlineResponse(groupName, clientId)
      const { offset } = parseOffsetMessageId(request.text('msgId'))
      const body = messages.at(offset)
      if (!body)
        return { code: ResponseCode.SYSTEM_ERROR, remark: `no message begins at offset ${offset} of the log` }
      const { popper } = client.channel
      if (popper) return responseOrError(client, consumeResultOf(broker, popper, body))
      if (!isRemoting(client)) {
        const title = client.channel.protocol.replace(/^./, (first) => first.toUpperCase())
        const remark = `group ${groupName} has ${title} members, and their protocol cannot hand them a single message`
        return { code: ResponseCode.SYSTEM_ERROR, remark }
      }
      const topic = broker.topics.get(request.optionalText('topic') ?? '')
      const group = broker.groups.get(groupName)
      const extFields = {
        ...request.fields,
        brokerName: broker.settings.brokerName,
        ...(topic && { topicSysFlag: String(topic.config.topicSysFlag) }),
        ...(group && { groupSysFlag: String(group.groupSysFlag) }),
      }
      return forward(calls, client, { code: request.code, extFields, body })
    },
    [RequestCode.INVOKE_BROKER_TO_GET_CONSUMER_STATUS]: async (request) => {
      const [topic, group] = [request.text('topic'), request.text('group')]
      const clientId = request.optionalText('clientAddr') || undefined
      const chosen = onlineGroup(broker, group).clients.filter(
        (client) => isRemoting(client) && (clientId === undefined || client.clientId === clientId),
      )
      const table = await Promise.all(
        chosen.map((client) => clientOffsetsOf(broker, calls, client, { topic, group })),
      )
      return { body: encodeConsumerStatusTable(new Map(table.filter((entry) => entry !== undefined))) }
    },
  }
}

function isRemoting({ channel }: Client): boolean {
  return channel.protocol === 'remoting'
}

/** Forwards a request to a client and returns its response. */
function forward(
  calls: ClientCalls,
  client: Client,
  command: Parameters<ClientCalls['invoke']>[1],
): Promise<Response> {
  return responseOrError(
    client,
    calls.invoke(client.connectionId, command, FORWARD_TIMEOUT_MS).then(responseOf),
  )
}

/** Returns a client's response, or an error response that says why there is none. */
async function responseOrError(client: Client, response: Promise<Response>): Promise<Response> {
  try {
    return await response
  } catch (error) {
    const isLate = error instanceof MqError && error.kind === 'timeout'
    const code = isLate ? ResponseCode.CONSUME_MSG_TIMEOUT : ResponseCode.SYSTEM_ERROR
    return { code, remark: `client ${client.clientId} did not respond: ${messageOf(error)}` }
  }
}

function responseOf({ body, code, extFields, remark }: RemotingCommand): Response {
  return { code, body, extFields, ...(remark !== undefined && { remark }) }
}

/** Asks one client for its consumer offsets. Undefined if it does not respond. */
async function clientOffsetsOf(
  broker: Broker,
  calls: ClientCalls,
  { clientId, connectionId }: Client,
  extFields: Readonly<Record<string, string>>,
): Promise<[string, ReadonlyMap<MessageQueue, number>] | undefined> {
  try {
    const command = { code: RequestCode.GET_CONSUMER_STATUS_FROM_CLIENT, extFields }
    const { body, code } = await calls.invoke(connectionId, command, OFFSET_QUERY_TIMEOUT_MS)
    return code === ResponseCode.SUCCESS ? [clientId, decodeConsumerStatus(body)] : undefined
  } catch (error) {
    broker.host.log.warn({ clientId, error: messageOf(error) }, 'could not get the offsets of a client')
    return undefined
  }
}

/**
 * Returns a group with connected consumers.
 * @throws MqError consumerNotOnline
 */
function onlineGroup({ clients }: Broker, name: string): ConsumerGroup {
  const group = clients.consumerGroup(name)
  if (group) return group
  throw new MqError('consumerNotOnline', `the consumer group[${name}] not online`)
}

/**
 * Returns a connected client of a group.
 * @param clientId undefined: any client of the group
 */
function onlineClient({ clients }: Broker, group: string, clientId: string | undefined): Client | undefined {
  const known = clients.consumerGroup(group)
  return known?.clients.find((each) => [undefined, each.clientId, known.listedIdOf(each)].includes(clientId))
}

/** Returns RocketMQ's response to a request that cannot be forwarded (AdminBrokerProcessor.callConsumer). */
function notOnlineResponse(group: string, clientId: string | undefined): Response {
  return {
    code: ResponseCode.SYSTEM_ERROR,
    remark: `The Consumer <${group}> <${clientId ?? 'any'}> not online`,
  }
}

function connectionOf(client: Client, toolVersion: number): ClientConnection {
  return { clientId: client.clientId, clientAddr: client.address, ...kindOf(client, toolVersion) }
}

function kindOf(
  { channel: { protocol }, language, library, version, versionText }: Client,
  toolVersion: number,
): ClientKind {
  return {
    language: languageFor(toolVersion, languageName(language)),
    version,
    ...(protocol !== 'remoting' && { protocol }),
    ...(versionText && { versionText }),
    ...(library && { library }),
  }
}

function consumersOf(group: ConsumerGroup, nowMs: number, toolVersion: number): ConsumerConnection {
  const { consumeFromWhere, consumeType, messageModel, subscriptions } = group
  const contradictions = group.contradictions(nowMs)
  const isDivided = contradictions.length > 0
  return {
    connections: group.clients.map((client) => ({
      ...connectionOf(client, toolVersion),
      ...(isDivided && { subscribed: group.subscriptionsTextOf(client.connectionId) }),
    })),
    subscriptionTable: subscriptions,
    consumeType,
    messageModel,
    consumeFromWhere,
    ...(isDivided && { contradictions }),
  }
}
