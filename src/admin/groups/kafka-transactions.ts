import { ClientError } from '../../client/client-error.ts'
import { decodeKafkaTransactions, type KafkaTransactionList } from '../../protocol/body/kafka-transactions.ts'
import { decodeKindOfRecord, type KindOfRecord } from '../../protocol/body/record-kind.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { isLogicalQueue } from '../../protocol/model/queue-mapping.ts'
import type { Cluster, Fields } from '../cluster/cluster.ts'
import type { QueueLocation } from '../cluster/failover.ts'

/**
 * The open Kafka transactions of a broker.
 * @param fields `topic` for the oldest one of each of its queues; or `maxNum`, and `group` for one transactional id
 */
export async function kafkaTransactionsAt(
  cluster: Cluster,
  address: string,
  fields: Fields,
): Promise<KafkaTransactionList> {
  const body = await bodyIfSupported(
    cluster.broker(address, RequestCode.TERN_LIST_KAFKA_TRANSACTIONS, fields),
  )
  return body ? decodeKafkaTransactions(body) : { entries: [], isLoading: false }
}

/** Asks a broker which kind of record, such as a transaction marker, is at an offset that a pull has skipped. */
export async function kindOfRecordAt(
  cluster: Cluster,
  { address, queue }: QueueLocation,
  offset: number,
): Promise<KindOfRecord> {
  if (isLogicalQueue(queue)) return {}
  const fields = { topic: queue.topic, queueId: queue.queueId, offset }
  const body = await bodyIfSupported(cluster.broker(address, RequestCode.TERN_GET_RECORD_KIND, fields))
  return body ? decodeKindOfRecord(body) : {}
}

/** Returns the response body, or undefined if the request is unsupported (RocketMQ) or denied (older TernMQ). */
async function bodyIfSupported(response: Promise<{ readonly body: Buffer }>): Promise<Buffer | undefined> {
  try {
    return (await response).body
  } catch (error) {
    if (error instanceof ClientError && ['notSupported', 'noPermission'].includes(error.code))
      return undefined
    throw error
  }
}
