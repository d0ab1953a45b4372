import { asChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { decodeMessageRequestMode } from '../../../../protocol/body/message-request-mode.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import { logicalQueues } from '../../../../protocol/model/queue-mapping.ts'
import { assignmentsJson, decodeAssignmentQuery } from '../../model/bodies/query-assignment.ts'
import { assigningQueues } from '../../model/pop/queue-assignment.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { assignmentAccesses, requestModeAccesses } from '../guard/body-rights.ts'
import { inSteps } from '../in-steps.ts'
import { queuesResponse, WholeTableEncoder } from '../reply/whole-tables.ts'

/** Provides the queues of a topic on all brokers that are registered with the NameServers. */
export interface TopicQueuesPort {
  /** @returns undefined if no broker has the topic */
  queuesOf(topic: string): Promise<readonly MessageQueue[] | undefined>
}

export const assignmentRequests = {
  QUERY_ASSIGNMENT: asQuery({ ofBody: assignmentAccesses }),
  SET_MESSAGE_REQUEST_MODE: asChange({ ofBody: requestModeAccesses }),
  GET_ALL_MESSAGE_REQUEST_MODE: asQuery(onCluster('Get', 'List')),
} satisfies RequestDeclarations

/** Requests for queue assignments, and for the choice between pull and pop (docs/protocol/requests.md#clients). */
export function assignmentHandlers(broker: Broker, routes: TopicQueuesPort): HandlersByCode {
  const { clients, longRequests, mappings, settings } = broker
  const { requestModes } = broker.feature(rocketmqModel)
  const words = { entries: 'request modes', advice: 'read config/messageRequestMode.json in its store' }
  const allModes = new WholeTableEncoder(broker.host.clock, words, () => requestModes.table.content())
  const queuesOf = (topic: string) =>
    broker.feature(rocketmqModel).lite.index.has(topic)
      ? [{ topic, brokerName: settings.brokerName, queueId: 0 }]
      : routes.queuesOf(topic)
  return {
    [RequestCode.QUERY_ASSIGNMENT]: async (request) => {
      const reading = JsonFields.ofBodyInSteps(request.body, 'assignment query')
      const query = decodeAssignmentQuery(await longRequests.run(request, reading))
      broker.claims.admit(query.consumerGroup)
      const setting = requestModes.of(query.topic, query.consumerGroup)
      // Pops read the physical queues of static topics, so they need no mapping.
      const mapping = setting.mode === 'POP' ? undefined : mappings.get(query.topic)?.mapping
      const queues = mapping
        ? logicalQueues(query.topic, mapping.scope, mapping.totalQueues)
        : await queuesOf(query.topic)
      const assignments =
        queues &&
        (await longRequests.run(
          request,
          assigningQueues(query, {
            queues,
            clientIds: clients.consumerGroup(query.consumerGroup)?.clientIds ?? [],
            setting,
            isBalanced: settings.pop.serverLoadBalancerEnable,
          }),
        ))
      return queuesResponse(broker, assignmentsJson(assignments))
    },
    [RequestCode.SET_MESSAGE_REQUEST_MODE]: inSteps(broker, function* ({ body }) {
      requestModes.set(
        decodeMessageRequestMode(yield* JsonFields.ofBodyInSteps(body, 'message request mode')),
      )
      return {}
    }),
    [RequestCode.GET_ALL_MESSAGE_REQUEST_MODE]: async () => ({ body: await allModes.body() }),
  }
}
