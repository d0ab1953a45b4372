import { MqError, messageOf } from '../../../../base/errors.ts'
import { CONSUMER_PROTOCOL, SHARE_GROUPS } from '../../../../base/release.ts'
import type { Scope } from '../../../../base/scope.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { CallCode } from '../../model/call-code.ts'
import { NEW_KAFKA_GROUP, readKafkaGroup, type StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { unhandledLoss } from '../../model/owner-losses.ts'
import type { SlotCargo } from '../../model/slot-cargo.ts'
import type { LeaderParts } from '../kafka-parts.ts'

/** The slots are sealed meanwhile. */
const CHECK_MS = 2000

/** Asks an owner of partitions for its `unhandledLoss`. */
const CHECK_LOSS = jsonCall<{ coordinator: string }, { lossEpoch: number }>(
  CallCode.CHECK_LOSS,
  (fields) => ({ coordinator: fields.text('coordinator') }),
  (fields) => ({ lossEpoch: fields.integer('lossEpoch') }),
)

/** The stored groups of all types. Their members continue as after a restart, and their offsets stay beside the queues. */
export function groupCargo(parts: LeaderParts, scope: Scope): SlotCargo {
  const { kafkaGroups, peers, slots } = parts.state
  const { table } = kafkaGroups
  scope.onClose(
    peers.serve(CHECK_LOSS, ({ coordinator }) => ({ lossEpoch: unhandledLoss(parts.broker, coordinator) })),
  )
  return {
    name: 'groups',
    *take(moves) {
      for (const [id, stored] of table.all) if (moves(id)) yield { id, text: JSON.stringify(stored) }
    },
    async give(rows, from) {
      for (const { id, text } of rows)
        store(parts, id, readKafkaGroup(new JsonFields(JSON.parse(text), `group ${id}`)))
      // only after storing: from then on, this coordinator handles no loss without these members
      const joined = rows.filter(({ id }) => table.get(id)?.members)
      const reason = joined.length > 0 ? await possibleLoss(parts, from) : undefined
      if (reason === undefined || scope.isClosed) return
      for (const { id } of joined) if (!slots.isServed(id)) kafkaGroups.dropMembers(id)
      parts.log.warn({ groups: joined.length, reason }, 'the members of moved Kafka groups must join again')
    },
    drop(moves) {
      // the offsets here still need an entry, and the members their claim
      for (const [id, { generation, members, sessionMs, type }] of table.all)
        if ((generation > 0 || members) && moves(id))
          table.set(id, { ...NEW_KAFKA_GROUP, sessionMs, ...(type === 'share' && { type }) })
    },
  }
}

/** Returns why the members of a coordinator may have read lost records. Their next one may have handled that loss already. */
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

function store({ broker, log, state }: LeaderParts, group: string, stored: StoredKafkaGroup): void {
  const { table } = state.kafkaGroups
  const known = table.get(group) ?? NEW_KAFKA_GROUP
  // two clusters that merge can both have the group
  if (known.members || (!stored.members && known.generation > stored.generation)) return
  if (stored.type === 'consumer') broker.store.features.use(CONSUMER_PROTOCOL)
  if (stored.type === 'share') broker.store.features.use(SHARE_GROUPS)
  table.set(group, stored)
  try {
    ensureRetryTopic(broker.topics, broker.groups.forUse(group, { expires: true }))
  } catch (error) {
    // one group must not hold up the others
    if (!(error instanceof MqError)) throw error
    log.warn(
      { group, error: error.message },
      'a Kafka group has moved here, and no further member can join it',
    )
  }
}
