import { pushAll } from '../../../../base/lists.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import type { MessageRequestModeSetting } from '../../../../protocol/body/message-request-mode.ts'
import { allocateStrategies } from '../../../../protocol/model/allocate-queues.ts'
import { compareMessageQueues, type MessageQueue } from '../../../../protocol/model/message-queue.ts'
import type { AssignmentQuery, MessageQueueAssignment } from '../bodies/query-assignment.ts'

/** The allocation strategies that a broker can apply (RocketMQ's QueryAssignmentProcessor). */
const STRATEGIES = ['AVG', 'AVG_BY_CIRCLE']

/** The input for computing a client's queue assignment. */
export interface AssignmentBasis {
  /** All queues of the topic, on all brokers. */
  readonly queues: readonly MessageQueue[]
  /** Clients of the group that are connected to this broker. */
  readonly clientIds: readonly string[]
  readonly setting: MessageRequestModeSetting
  /** Whether queues are divided among the clients. If false, each client gets all queues. */
  readonly isBalanced: boolean
}

/**
 * Computes the queues that a client must consume, which clients otherwise do themselves (RocketMQ's
 * QueryAssignmentProcessor).
 * @returns undefined if it cannot be computed; the client then keeps its current queues
 */
export function* assigningQueues(
  query: AssignmentQuery,
  basis: AssignmentBasis,
): Steps<MessageQueueAssignment[] | undefined> {
  const queues = yield* allocatingQueues(query, basis)
  if (!queues) return undefined
  const distinct = new Map<string, MessageQueue>()
  yield* forEachInSteps(queues, (queue) => distinct.set(`${queue.brokerName}/${queue.queueId}`, queue))
  return yield* mapInSteps(distinct.values(), (messageQueue) => ({ messageQueue, mode: basis.setting.mode }))
}

function* allocatingQueues(
  query: AssignmentQuery,
  basis: AssignmentBasis,
): Steps<MessageQueue[] | undefined> {
  if (query.messageModel === 'BROADCASTING' || !basis.isBalanced) return [...basis.queues]
  const strategy = STRATEGIES.includes(query.strategyName)
    ? allocateStrategies.get(query.strategyName)
    : undefined
  if (!strategy || basis.clientIds.length === 0) return undefined
  yield
  const queues = [...basis.queues].sort(compareMessageQueues)
  yield
  const clientIds = [...new Set(basis.clientIds)].sort()
  const ofClient = (clientId: string): MessageQueue[] => strategy({ clientId, queues, clientIds })
  if (basis.setting.mode !== 'POP') return ofClient(query.clientId)
  const shareCount = basis.setting.popShareQueueNum
  // All clients pop from all queues; the broker delivers each message to only one of them.
  if (shareCount <= 0 || shareCount >= clientIds.length - 1)
    return yield* mapInSteps(queues, (queue) => ({ ...queue, queueId: -1 }))
  const index = clientIds.indexOf(query.clientId)
  if (index < 0) return []
  if (clientIds.length > queues.length)
    return queues.slice(index % queues.length, (index % queues.length) + 1)
  // The client gets its own queues, and those of the next `shareCount` clients in the list.
  const shared: MessageQueue[] = []
  for (let step = 0; step <= shareCount; step++) {
    pushAll(shared, ofClient(clientIds[(index + step) % clientIds.length] ?? ''))
    yield
  }
  return shared
}
