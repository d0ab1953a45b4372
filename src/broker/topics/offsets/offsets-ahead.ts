import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import { isSystemTopic } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'

/** Maximum number of groups named in the warning. */
const LISTED_GROUPS_MAX = 10

interface OffsetsAheadParts {
  readonly store: MessageStore
  readonly scope: Scope
  readonly offsets: ConsumerOffsets
  readonly log: Logger
}

/**
 * Corrects offsets that are beyond the end of their queue after a start. Otherwise the group would
 * miss new messages until the queue reaches its offset.
 *
 * If recovery found that messages were lost, the queue continues after the consumed ones. In all
 * other cases offsets and messages do not belong together, for example because the log was replaced
 * by an older copy: the group then continues at the end of the queue.
 */
export function offsetsAheadFeature(parts: OffsetsAheadParts): BrokerFeature {
  const { log, scope, store } = parts
  return {
    start: ({ isElected, mayHaveLost }) => {
      const steps = correctAllOffsets(parts)
      // The check can open every queue. Run it in the background, because a new leader must stay responsive.
      if (isElected && !mayHaveLost && !store.recovery?.lostCountMax)
        scope
          .runner()
          .begin(steps, (error) =>
            log.warn({ error: messageOf(error) }, 'could not compare the offsets with their queues'),
          )
      else runToEnd(steps)
    },
  }
}

function* correctAllOffsets(parts: OffsetsAheadParts): Steps {
  const { log, store } = parts
  const groups = new Set<string>()
  for (const offsets of parts.offsets.all()) {
    for (const id of offsets.offsets.keys()) {
      if (!offsets.get(id)) continue
      if (correctOffset(store, offsets, id)) groups.add(offsets.group)
      yield
    }
    yield
  }
  if (groups.size === 0) return
  log.warn(
    { groups: [...groups].slice(0, LISTED_GROUPS_MAX), count: groups.size },
    'some groups have offsets beyond the end of their queues; they continue with new messages',
  )
}

/** Corrects a group's offset that is beyond the end of its queue. @returns whether the offset was changed */
function correctOffset(store: MessageStore, offsets: GroupTopicState, id: number): boolean {
  const { isDeleted, topic } = offsets
  const offset = offsets.get(id) ?? 0
  if (isDeleted || store.queues.reaches(topic, id, offset)) return false
  store.extendQueueTo(topic, id, offset)
  const end = store.queues.existing(topic, id)?.maxOffset ?? 0
  // The broker corrects its own offsets in system topics elsewhere.
  if (offset <= end || isSystemTopic(topic)) return false
  offsets.commit(id, end)
  return true
}
