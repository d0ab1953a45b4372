import { MqError } from '../../../../base/errors.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { Divert } from '../../../../broker/topics/message/diversion.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { Transactions } from './transactions.ts'

/**
 * Diverts transactional messages to the half topic, where consumers cannot see them before they are
 * committed (docs/protocol/semantics.md#transactions). Like RocketMQ, it uses only the property to
 * recognise them, and ignores messages that consumers of old releases send for a retry.
 */
export function transactionDiversion(
  settings: BrokerSettings,
  topics: TopicTable,
  transactions: Pick<Transactions, 'admit'>,
): Divert {
  return (message, properties) => {
    const index = properties.scan.find(PropertyName.TRAN_MSG)
    if (index < 0 || !properties.scan.isWord(index, 'true')) return undefined
    const isRetried =
      message.reconsumeTimes > 0 && Number(properties.scan.optionalText(PropertyName.DELAY) ?? 0) > 0
    if (message.isCommitted) return undefined
    if (isRetried) {
      // A retried message is already committed. With the prepared flag, it would not be delivered.
      message.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
      return undefined
    }
    if (settings.rejectTransactionMessage) {
      throw new MqError(
        'noPermission',
        `the broker[${settings.brokerName}] sending transaction message is forbidden`,
      )
    }
    transactions.admit()
    message.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
    const topic = topics.require(SystemTopic.TRANS_HALF)
    const transactionId = properties.scan.optionalText(PropertyName.UNIQ_KEY) ?? ''
    properties.set([
      [PropertyName.TRANSACTION_ID, transactionId],
      [PropertyName.REAL_TOPIC, message.topicName],
      [PropertyName.REAL_QID, String(message.queueId)],
    ])
    return { topic: topic.queues, queueId: 0, countedFor: topic }
  }
}
