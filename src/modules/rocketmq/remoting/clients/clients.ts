import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { ifPresent, onGroup, READ_ACTIONS } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { decodeClientConfigCheckInSteps } from '../../../../protocol/body/client-config-check.ts'
import { OWN_LIBRARY } from '../../../../protocol/body/client-kind.ts'
import { encodeConsumerList } from '../../../../protocol/body/consumer-list.ts'
import { decodeHeartbeatDataInSteps } from '../../../../protocol/body/heartbeat-data.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { NewGroupStartOffsets } from '../consume/new-group-start-offsets.ts'
import { clientConfigCheckAccesses, heartbeatAccesses } from '../guard/body-rights.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { inSteps } from '../in-steps.ts'
import type { ClientChannels } from './client-channels.ts'
import { clientChannelOf } from './client-requests.ts'

export const clientRequests = {
  HEART_BEAT: asQuery({ ofBody: heartbeatAccesses }),
  UNREGISTER_CLIENT: asQuery(ifPresent('consumerGroup', onGroup('consumerGroup', 'Sub'))),
  GET_CONSUMER_LIST_BY_GROUP: asQuery(onGroup('consumerGroup', ...READ_ACTIONS)),
  CHECK_CLIENT_CONFIG: asQuery({ ofBody: clientConfigCheckAccesses }),
} satisfies RequestDeclarations

/** Handles heartbeats, unregistration, and client lists (docs/protocol/requests.md#clients). */
export function clientHandlers(
  broker: Broker,
  channels: ClientChannels,
  starts: NewGroupStartOffsets,
  senders: SenderPermissions,
): HandlersByCode {
  const { clients, settings } = broker
  const { locks, members } = broker.feature(rocketmqModel)
  // Cache the encoded list, because all members of a group ask for the same one after a change.
  const encodedLists = new WeakMap<readonly string[], Buffer>()
  return {
    [RequestCode.HEART_BEAT]: inSteps(broker, function* (request) {
      const { body, peer, language, version } = request
      const data = yield* decodeHeartbeatDataInSteps(body)
      const client = {
        clientId: data.clientID,
        connectionId: peer.id,
        address: peer.address,
        isRelayed: peer.isRelayed ?? false,
        language,
        version,
        user: senders.callerOf(request).user,
        ...(request.optionalText('library') === OWN_LIBRARY && { library: OWN_LIBRARY }),
        channel: {
          ...clientChannelOf(channels, peer.id, settings),
          mayProduce: senders.writableTopics(request),
        },
      }
      yield* starts.takingHeartbeat(peer, data.consumers)
      const needsSubscriptions = yield* members.takingHeartbeat(client, data)
      // Ask for subscriptions if the broker lacks them, or if the client uses heartbeat V1 and must always send them.
      const isSubChange = data.heartbeatFingerprint === 0 || needsSubscriptions
      return { extFields: { IS_SUPPORT_HEART_BEAT_V2: 'true', IS_SUB_CHANGE: String(isSubChange) } }
    }),
    [RequestCode.UNREGISTER_CLIENT]: inSteps(broker, function* (request) {
      const consumerGroup = request.optionalText('consumerGroup')
      const producerGroup = request.optionalText('producerGroup')
      if (consumerGroup !== undefined) {
        const member = clients.consumerGroup(consumerGroup)?.member(request.peer.id)
        // Release the locks in slices first, because `unregisterConsumer` would release them all in one step.
        if (member) yield* locks.releasing(consumerGroup, member.clientId)
        clients.unregisterConsumer(consumerGroup, request.peer.id)
      }
      if (producerGroup !== undefined) clients.unregisterProducer(producerGroup, request.peer.id)
      return {}
    }),
    [RequestCode.GET_CONSUMER_LIST_BY_GROUP]: (request) => {
      const group = request.text('consumerGroup')
      broker.claims.admit(group)
      const clientIds = clients.consumerGroup(group)?.clientIds ?? []
      // Respond with error code 1 as RocketMQ does, not with an empty list.
      if (clientIds.length === 0) throw new MqError('badBody', `no consumer for this group, ${group}`)
      const body = encodedLists.get(clientIds) ?? encodeConsumerList(clientIds)
      encodedLists.set(clientIds, body)
      return { body }
    },
    [RequestCode.CHECK_CLIENT_CONFIG]: inSteps(broker, function* ({ body }) {
      broker
        .feature(rocketmqModel)
        .filters.check((yield* decodeClientConfigCheckInSteps(body)).subscriptionData)
      return {}
    }),
  }
}
