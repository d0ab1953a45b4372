import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { possibleOwnersOf } from '../../protocol/model/retry-owner.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { pendingAt, pendingText } from '../reports/pending-text.ts'
import { isUnsupportedRequest } from '../reports/reporting-cluster.ts'

/** The input of `offset skip`. */
interface SkipInput {
  readonly group: string
  readonly topic: string
  readonly retries: boolean
}

/** Returns notes on what `offset skip` does with the group's pending retries. Empty if there are none. */
export async function retryNotes(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  skip: SkipInput,
): Promise<string[]> {
  const counts = await Promise.all(brokers.map((broker) => pendingAt(cluster, broker, skip)))
  const text = pendingText(counts)
  if (text === '') return []
  if (skip.retries) return [`Skipped with --retries: ${text}. That cannot be undone.`]
  if (counts.every((each) => each === undefined)) return ['Retries are not skipped. Their number is unknown.']
  return [`Not skipped: ${text}. Add --retries to skip them too.`]
}

/**
 * Tells each broker to drop the group's pending retries of the topic.
 * @throws ClientError notSupported
 */
export async function skipRetries(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  { group, topic }: SkipInput,
): Promise<void> {
  const lacking: string[] = []
  for (const { address, brokerName } of brokers)
    try {
      await cluster.broker(address, RequestCode.TERN_SKIP_RETRIES, { group, topic })
    } catch (error) {
      if (!isUnsupportedRequest(error)) throw error
      lacking.push(brokerName)
    }
  if (lacking.length > 0)
    throw new ClientError(
      'notSupported',
      `Group ${group} was moved, but keeps its retries on ${lacking.join(', ')}: --retries requires TernMQ 0.12.0 or later. Skip its retry topics there.`,
    )
}

/**
 * Checks that a deleted retry topic is really gone: brokers keep one that has retries of popped messages.
 * @throws ClientError invalidParameter if a broker kept the topic
 */
export async function checkRetriesDeleted(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  topic: string,
): Promise<void> {
  if (possibleOwnersOf(topic).length < 2) return
  for (const { address, brokerName } of brokers)
    if (await cluster.topicConfig(address, topic))
      throw new ClientError(
        'invalidParameter',
        `Topic ${topic} stays on ${brokerName}, because a group still uses it. To drop the retries of pops, run ternmq offset skip <group> <topic> --retries.`,
      )
}
