import type { Broker } from '../../../broker/broker.ts'
import type { PoppingClient } from '../../../broker/clients/client-channel.ts'
import type { Client, ConsumerGroup } from '../../../broker/clients/consumer-group.ts'
import { encodeConsumeResult } from '../../../protocol/body/consume-result.ts'
import { encodeConsumerRunningInfo } from '../../../protocol/body/consumer-running-info.ts'
import { versionName } from '../../../protocol/frame/client-version.ts'
import type { Response } from '../../../protocol/frame/request.ts'
import { decodeMessage } from '../../../protocol/message/message-codec.ts'
import { isRetryTopic } from '../../../protocol/model/names.ts'

/** Responds to GET_CONSUMER_RUNNING_INFO for a client of another protocol, with what the broker knows of it. */
export async function runningInfoOf(
  { groups, startedMs }: Broker,
  group: ConsumerGroup,
  { channel, connectionId, version, versionText }: Client,
  stacks: Promise<string> | undefined,
): Promise<Response> {
  const properties = new Map([
    ['PROP_CLIENT_VERSION', versionText ?? versionName(version)],
    ['PROP_CONSUMEORDERLY', String(groups.get(group.name)?.consumeMessageOrderly ?? false)],
    // mqadmin fails without it
    ['PROP_CONSUMER_START_TIMESTAMP', String(startedMs)],
    ['PROP_CONSUME_TYPE', group.declarationOf(connectionId)?.consumeType ?? group.consumeType],
    ['protocol', channel.protocol],
  ])
  const subscriptionSet = [...group.subscriptions.values()].filter(({ topic }) => !isRetryTopic(topic))
  const tables = {
    mqTable: new Map(),
    mqPopTable: new Map(),
    statusTable: new Map(),
    userConsumerInfo: new Map(),
  }
  const jstack = stacks && { jstack: await stacks }
  return { body: encodeConsumerRunningInfo({ properties, subscriptionSet, ...tables, ...jstack }) }
}

/** Responds to CONSUME_MESSAGE_DIRECTLY for a client of another protocol. */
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
