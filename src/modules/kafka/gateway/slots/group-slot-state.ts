import { MqError, messageOf } from '../../../../base/errors.ts'
import { CONSUMER_PROTOCOL, SHARE_GROUPS } from '../../../../base/release.ts'
import type { Scope } from '../../../../base/scope.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { CallCode } from '../../model/call-code.ts'
import { NEW_KAFKA_GROUP, readKafkaGroup, type StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { unhandledLoss } from '../../model/owner-losses.ts'
import type { SlotState } from '../../model/slot-state.ts'
import type { LeaderParts } from '../kafka-parts.ts'

/** Timeout of a data loss check. It is short, because the moving slots are not served meanwhile. */
const CHECK_MS = 2000

/** Asks a broker group whether it has lost records that a coordinator has not handled yet (`unhandledLoss`). */
const CHECK_LOSS = jsonCall<{ coordinator: string }, { lossEpoch: number }>(
  CallCode.CHECK_LOSS,
  (fields) => ({ coordinator: fields.text('coordinator') }),
  (fields) => ({ lossEpoch: fields.integer('lossEpoch') }),
)

/** Moves consumer groups with their slots. Members continue as after a restart; offsets stay with the queues. */
export function groupSlotState(parts: LeaderParts, scope: Scope): SlotState {
  const { kafkaGroups, peers, slots } = parts.state
  const { table } = kafkaGroups
  scope.onClose(
    peers.serve(CHECK_LOSS, ({ coordinator }) => ({ lossEpoch: unhandledLoss(parts.broker, coordinator) })),
  )
  return {
    name: 'groups',
    *exportRows(moves) {
      for (const [id, stored] of table.all) if (moves(id)) yield { id, text: JSON.stringify(stored) }
    },
    async importRows(rows, from) {
      for (const { id, text } of rows)
        storeMovedGroup(parts, id, readKafkaGroup(new JsonFields(JSON.parse(text), `group ${id}`)))
      // Check for data loss only after storing the groups, so that a loss detected later also evicts their members.
      const joined = rows.filter(({ id }) => table.get(id)?.members)
      const reason = joined.length > 0 ? await possibleLoss(parts, from) : undefined
      if (reason === undefined || scope.isClosed) return
      for (const { id } of joined) if (!slots.isServed(id)) kafkaGroups.dropMembers(id)
      parts.log.warn({ groups: joined.length, reason }, 'the members of moved Kafka groups must join again')
    },
    drop(moves) {
      // Keep a minimal entry for a moved group, because its local offsets and its has-members flag still need one.
      for (const [id, { generation, members, sessionMs, type }] of table.all)
        if ((generation > 0 || members) && moves(id))
          table.set(id, { ...NEW_KAFKA_GROUP, sessionMs, ...(type === 'share' && { type }) })
    },
  }
}

/** Asks the broker groups for data loss that the former coordinator has not handled. Returns the reason, if any. */
async function possibleLoss(
  { state: { peers } }: LeaderParts,
  coordinator: string,
): Promise<string | undefined> {
  const reasons = peers.groups
    .filter((owner) => owner !== coordinator)
    .map((owner) =>
      peers.call(owner, CHECK_LOSS, { coordinator }, CHECK_MS).then(
        ({ lossEpoch }) => (lossEpoch > 0 ? `the log of ${owner} may have lost its end` : undefined),
        (error) => `could not ask ${owner} for lost records: ${messageOf(error)}`,
      ),
    )
  return (await Promise.all(reasons)).find((reason) => reason !== undefined)
}

function storeMovedGroup({ broker, log, state }: LeaderParts, group: string, stored: StoredKafkaGroup): void {
  const { table } = state.kafkaGroups
  const known = table.get(group) ?? NEW_KAFKA_GROUP
  // When two clusters merge, both can have the group. Keep the copy with members, or else the newer one.
  if (known.members || (!stored.members && known.generation > stored.generation)) return
  if (stored.type === 'consumer') broker.store.features.use(CONSUMER_PROTOCOL)
  if (stored.type === 'share') broker.store.features.use(SHARE_GROUPS)
  table.set(group, stored)
  try {
    ensureRetryTopic(broker.topics, broker.groups.getOrCreate(group, { expires: true }))
  } catch (error) {
    // Only log the error, so that one consumer group does not block the move of the others.
    if (!(error instanceof MqError)) throw error
    log.warn(
      { group, error: error.message },
      'a Kafka group has moved here, and no further member can join it',
    )
  }
}
