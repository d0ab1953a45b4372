import { ClientError } from '../../client/client-error.ts'
import { type ConsumerConnection, mismatchAdvice } from '../../protocol/body/consumer-connection.ts'
import {
  decodeMessageRequestModeTable,
  type MessageRequestModeTable,
} from '../../protocol/body/message-request-mode.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { isRetryTopic } from '../../protocol/model/names.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { countText } from '../output/rows.ts'
import type { BrokerWithGroups } from './broker-groups.ts'
import type { Report } from './report.ts'

/** Checks the connected members of all consumer groups, across all brokers. */
export async function checkMembers(
  cluster: Cluster,
  brokers: readonly BrokerWithGroups[],
  report: Report,
): Promise<void> {
  const reported = new Set<string>()
  const once: Report = (what, finding, todo) => {
    if (!reported.has(`${what} ${todo}`)) report(what, finding, todo)
    reported.add(`${what} ${todo}`)
  }
  for (const broker of brokers) {
    const modes = await requestModes(cluster, broker)
    await mapConcurrently([...broker.consumers], async ([group, consumers]) => {
      for (const { kind, text } of consumers.contradictions ?? []) {
        const { effect, todo } = mismatchAdvice[kind]
        once(`members of group ${group}`, `contradict each other: ${text}. ${effect}`, todo)
      }
      const isPopping = (topic: string): boolean =>
        (modes.get(topic)?.get(group)?.mode ?? broker.config.get('defaultMessageRequestMode')) === 'POP'
      await checkIdleMembers(cluster, { group, consumers, isPopping }, once)
    })
  }
}

/** Reports idle consumers. A queue belongs to one member at a time, unless the group broadcasts or pops. */
async function checkIdleMembers(
  cluster: Cluster,
  of: { group: string; consumers: ConsumerConnection; isPopping: (topic: string) => boolean },
  report: Report,
): Promise<void> {
  const { connections, consumeType, messageModel, subscriptionTable } = of.consumers
  const members = new Set(connections.map(({ clientId }) => clientId)).size
  const topics = [...subscriptionTable.keys()].filter((topic) => !isRetryTopic(topic))
  const isShared =
    messageModel === 'BROADCASTING' || consumeType === 'CONSUME_POP' || topics.some(of.isPopping)
  // Count only members that pull, as each needs its own queue. All popping (5.x) members can share one queue.
  const pulling = new Set(connections.filter(({ protocol }) => !protocol).map(({ clientId }) => clientId))
    .size
  if (isShared || members < 2 || pulling === 0) return
  let largest = { topic: '', queues: 0 }
  for (const topic of topics) {
    const queues = await queueCount(cluster, topic)
    if (queues > largest.queues) largest = { topic, queues }
  }
  const { queues, topic } = largest
  if (queues === 0 || members <= queues || pulling < queues) return
  report(
    `members of group ${of.group}`,
    `are ${members}, but topic ${topic} has ${countText(queues, 'queue')}. So ${countText(members - queues, 'member')} cannot get messages`,
    `unless they are reserves, add queues with ternmq topic create ${topic} --queues N, stop some members, or let the group pop`,
  )
}

async function queueCount(cluster: Cluster, topic: string): Promise<number> {
  try {
    return (await cluster.client.admin.queues(topic)).length
  } catch (error) {
    if (error instanceof ClientError && error.code === 'topicNotExist') return 0
    throw error
  }
}

async function requestModes(
  cluster: Cluster,
  { address }: BrokerWithGroups,
): Promise<MessageRequestModeTable> {
  try {
    const { body } = await cluster.broker(address, RequestCode.GET_ALL_MESSAGE_REQUEST_MODE)
    return decodeMessageRequestModeTable(body)
  } catch (error) {
    // RocketMQ 4 does not support pop, so it has no request modes.
    if (error instanceof ClientError && error.code === 'notSupported') return new Map()
    throw error
  }
}
