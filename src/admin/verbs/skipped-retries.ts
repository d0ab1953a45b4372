import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { possibleOwnersOf } from '../../protocol/model/retry-owner.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { pendingAt, pendingText } from '../reports/pending-text.ts'
import { isLacking } from '../reports/survey.ts'

/** The input of `offset skip`. */
interface Skip {
  readonly group: string
  readonly topic: string
  readonly retries: boolean
}

/** Says what `offset skip` does with the group's retries of the topic. No sentence if there are none. */
export async function retryNotes(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  skip: Skip,
): Promise<string[]> {
  const counts = await Promise.all(brokers.map((broker) => pendingAt(cluster, broker, skip)))
  const text = pendingText(counts)
  if (text === '') return []
  if (skip.retries) return [`Skipped with --retries: ${text}. That cannot be undone.`]
  if (counts.every((each) => each === undefined)) return ['Retries are not skipped. Their number is unknown.']
  return [`Not skipped: ${text}. Add --retries to skip them too.`]
}

/** @throws ClientError notSupported */
export async function skipRetries(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
  { group, topic }: Skip,
): Promise<void> {
  const lacking: string[] = []
  for (const { address, brokerName } of brokers)
    try {
      await cluster.broker(address, RequestCode.TERN_SKIP_RETRIES, { group, topic })
    } catch (error) {
      if (!isLacking(error)) throw error
      lacking.push(brokerName)
    }
  if (lacking.length > 0)
    throw new ClientError(
      'notSupported',
      `Group ${group} was moved, but keeps its retries on ${lacking.join(', ')}: --retries requires TernMQ 0.12.0 or later. Skip its retry topics there.`,
    )
}

/**
 * Called after the deletion of a topic. Brokers keep a retry topic that has retries of pops.
 * @throws ClientError invalidParameter then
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
