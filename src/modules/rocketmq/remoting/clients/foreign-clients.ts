import type { Broker } from '../../../../broker/broker.ts'
import type { PoppingClient } from '../../../../broker/topics/clients/client-channel.ts'
import type { Client, ConsumerGroup } from '../../../../broker/topics/clients/consumer-group.ts'
import { encodeConsumeResult } from '../../../../protocol/body/consume-result.ts'
import {
  encodeConsumerRunningInfo,
  type ProcessQueueInfo,
  plainQueueInfo,
} from '../../../../protocol/body/consumer-running-info.ts'
import { versionName } from '../../../../protocol/frame/client-version.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { decodeMessage } from '../../../../protocol/message/message-codec.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import { isRetryTopic } from '../../../../protocol/model/names.ts'

/** Answers GET_CONSUMER_RUNNING_INFO for a non-remoting client, from what the broker knows about it. */
export async function runningInfoOf(
  broker: Broker,
  group: ConsumerGroup,
  { channel, connectionId, version, versionText }: Client,
  stacks: Promise<string> | undefined,
): Promise<Response> {
  const { groups } = broker
  const { startedMs } = broker.lifecycle
  const properties = new Map([
    ['PROP_CLIENT_VERSION', versionText ?? versionName(version)],
    ['PROP_CONSUMEORDERLY', String(groups.get(group.name)?.consumeMessageOrderly ?? false)],
    // mqadmin fails without this property.
    ['PROP_CONSUMER_START_TIMESTAMP', String(startedMs)],
    ['PROP_CONSUME_TYPE', group.declarationOf(connectionId)?.consumeType ?? group.consumeType],
    ['protocol', channel.protocol],
  ])
  const subscriptionSet = [...group.subscriptions.values()].filter(({ topic }) => !isRetryTopic(topic))
  const tables = {
    mqTable: group.isManaged ? queuesOf(broker, group, connectionId) : new Map(),
    mqPopTable: new Map(),
    statusTable: new Map(),
    userConsumerInfo: new Map(),
  }
  const jstack = stacks && { jstack: await stacks }
  return { body: encodeConsumerRunningInfo({ properties, subscriptionSet, ...tables, ...jstack }) }
}

/** The queues that are assigned to a Kafka member. */
function queuesOf(
  { offsets, settings: { brokerName }, topics }: Broker,
  group: ConsumerGroup,
  connectionId: number,
): Map<MessageQueue, ProcessQueueInfo> {
  const queues = new Map<MessageQueue, ProcessQueueInfo>()
  for (const topic of group.declarationOf(connectionId)?.filters.keys() ?? []) {
    const state = offsets.find(group.name, topic)
    const count = topics.get(topic)?.readQueueNums ?? 0
    for (let queueId = 0; queueId < count; queueId++)
      if (state?.activity.pullerOf(queueId) === connectionId)
        queues.set({ topic, brokerName, queueId }, plainQueueInfo(state.get(queueId) ?? -1))
  }
  return queues
}

/** Answers CONSUME_MESSAGE_DIRECTLY for a non-remoting client. */
export async function consumeResultOf(
  { host }: Broker,
  client: PoppingClient,
  record: Buffer,
): Promise<Response> {
  const beganMs = host.clock.monoMs()
  const consumeResult = (await client.verify(decodeMessage(record))) ? 'CR_SUCCESS' : 'CR_LATER'
  const spentTimeMills = Math.round(host.clock.monoMs() - beganMs)
  return { body: encodeConsumeResult({ order: false, autoCommit: true, consumeResult, spentTimeMills }) }
}
