import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { ConsumerGroup } from '../../../../broker/topics/clients/consumer-group.ts'
import { allocateAveragely } from '../../../../protocol/model/allocate-queues.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import type { MessageRequestModes } from './message-request-modes.ts'

/** Returns the group if some members pull this topic's queues. Pops must then leave those queues to them. */
export function groupWithPullers(
  clients: ClientRegistry,
  requestModes: MessageRequestModes,
  name: string,
  topic: string,
): ConsumerGroup | undefined {
  const group = clients.consumerGroup(name)
  if (!group?.hasRebalancingMembers || group.isBroadcasting) return undefined
  return requestModes.of(topic, name).mode === 'PULL' ? group : undefined
}

/**
 * Returns the queues that the pulling members of a group leave to the popping ones, with the default strategy
 * of RocketMQ's clients.
 * @param queues all readable queues of the topic, on all brokers
 */
export function queuesForPoppers(group: ConsumerGroup, queues: readonly MessageQueue[]): MessageQueue[] {
  const { clientIds } = group
  return group.clients
    .filter(({ channel }) => channel.popper)
    .flatMap((client) => allocateAveragely({ clientId: group.listedIdOf(client), queues, clientIds }))
}
