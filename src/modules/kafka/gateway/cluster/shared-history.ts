import { MqError, messageOf } from '../../../../base/errors.ts'
import { compactionObstacleOf } from '../../../../broker/admin/compactable.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { CallCode } from '../../model/call-code.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { topicOf } from '../kafka-topic.ts'

const CHECK_HISTORY = jsonCall(
  CallCode.CHECK_HISTORY,
  (fields) => ({ topic: fields.text('topic') }),
  (fields) => ({ obstacle: fields.optionalText('obstacle') }),
)

const REQUEST_TIMEOUT_MS = 2500

/**
 * Lets group leaders ask each other whether a topic's data in object storage prevents its compaction.
 * @returns a function that stops answering
 */
export function serveHistoryChecks(broker: Broker): () => void {
  const { peers } = broker.feature(kafkaState)
  const obstacleAt = (group: string, topic: string): Promise<string | undefined> =>
    peers.call(group, CHECK_HISTORY, { topic }, REQUEST_TIMEOUT_MS).then(
      ({ obstacle }) => obstacle && `at ${group}, ${obstacle}`,
      (error) =>
        void broker.host.log.warn(
          { topic, group, error: messageOf(error) },
          'could not ask a group about the history of a topic; compaction will leave that out',
        ),
    )
  broker.definitions.checkOtherHistory = async (topic) => {
    const groups =
      topicOf(broker, topic)?.groups.filter((group) => group !== peers.own && peers.has(group)) ?? []
    const obstacle = (await Promise.all(groups.map((group) => obstacleAt(group, topic)))).find(Boolean)
    if (obstacle) throw new MqError('invalidParameter', obstacle)
  }
  return peers.serve(CHECK_HISTORY, ({ topic }) => ({ obstacle: compactionObstacleOf(broker, topic) }), {
    awaitsCommit: false,
  })
}
