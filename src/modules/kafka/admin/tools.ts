import type { BrokerAddress, Cluster } from '../../../admin/cluster/cluster.ts'
import type { Report } from '../../../admin/doctor/report.ts'
import { CONSUMERS_WAIT_TEXT, PENDING_COMMAND } from '../../../admin/groups/blocked-queues.ts'
import { kafkaTransactionsAt } from '../../../admin/groups/kafka-transactions.ts'
import { countText, spanText } from '../../../admin/output/rows.ts'
import type { ModuleTools } from '../../../admin/verb.ts'
import { shellWord } from '../../../base/written/shell-word.ts'
import { PENDING_COUNT_MAX } from '../../../protocol/body/pending-messages.ts'

/** Kafka's default of transaction.timeout.ms. */
const USUAL_TRANSACTION_MS_MAX = 60_000

export const kafkaTools: ModuleTools = { checkMaster: checkKafkaTransactions }

/** Reports a master's oldest open Kafka transaction. Transactions can stay open after the Kafka port is off. */
async function checkKafkaTransactions(
  cluster: Cluster,
  { address, brokerName }: BrokerAddress,
  report: Report,
): Promise<void> {
  const { entries } = await kafkaTransactionsAt(cluster, address, { maxNum: PENDING_COUNT_MAX })
  const [oldest] = entries
  if (!oldest) return
  const { ageMs, offset, queueId, timeoutMs, topic, transactionalId } = oldest
  const queues = countText(new Set(entries.map((each) => `${each.topic} ${each.queueId}`)).size, 'queue')
  const what = `Kafka transactions of ${brokerName}`
  const finding = `are open in ${entries.length < PENDING_COUNT_MAX ? '' : 'at least '}${queues}, the oldest for ${spanText(ageMs)} at offset ${offset} in queue ${queueId} of ${topic}. ${CONSUMERS_WAIT_TEXT} See ${PENDING_COMMAND}`
  if (ageMs <= USUAL_TRANSACTION_MS_MAX) return report(what, finding)
  const todo =
    transactionalId === undefined || timeoutMs === undefined
      ? 'check its producer'
      : `check its producer, or wait for its timeout of ${spanText(timeoutMs)}. To abort it now, use kafka-transactions.sh forceTerminateTransaction --transactionalId ${shellWord(transactionalId)}`
  report(what, finding, todo)
}
