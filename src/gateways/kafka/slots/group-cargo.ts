import { MqError } from '../../../base/errors.ts'
import { CONSUMER_PROTOCOL, SHARE_GROUPS } from '../../../base/release.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { NEW_KAFKA_GROUP, readKafkaGroup, type StoredKafkaGroup } from '../state/kafka-groups.ts'
import type { SlotCargo } from '../state/slot-cargo.ts'

/** The stored groups of all types. Their members continue as after a restart, and their offsets stay beside the queues. */
export function groupCargo(parts: LeaderParts): SlotCargo {
  const { table } = parts.state.kafkaGroups
  return {
    name: 'groups',
    *take(moves) {
      for (const [id, stored] of table.all) if (moves(id)) yield { id, text: JSON.stringify(stored) }
    },
    give(rows) {
      for (const { id, text } of rows)
        store(parts, id, readKafkaGroup(new JsonFields(JSON.parse(text), `group ${id}`)))
    },
    drop(moves) {
      // the offsets here still need an entry, and the members their claim
      for (const [id, { generation, members, sessionMs, type }] of table.all)
        if ((generation > 0 || members) && moves(id))
          table.set(id, { ...NEW_KAFKA_GROUP, sessionMs, ...(type === 'share' && { type }) })
    },
  }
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
    broker.retry.retryTopic(broker.groups.forUse(group))
  } catch (error) {
    // one group must not hold up the others
    if (!(error instanceof MqError)) throw error
    log.warn(
      { group, error: error.message },
      'a Kafka group has moved here, and no further member can join it',
    )
  }
}
