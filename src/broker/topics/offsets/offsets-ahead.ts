import { messageOf } from '../../../base/errors.ts'
import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { runToEnd, type Steps } from '../../../base/steps.ts'
import { isSystemTopic } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { ConsumerOffsets, GroupTopicState } from './consumer-offsets.ts'

/** Maximum number of groups listed in the log. */
const NAMED_MAX = 10

interface Parts {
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
export function offsetsAhead(parts: Parts): BrokerFeature {
  const { log, scope, store } = parts
  return {
    start: ({ isElected, mayHaveLost }) => {
      const steps = settleAll(parts)
      // this can open each queue, and a new leader must not be silent for long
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

function* settleAll(parts: Parts): Steps {
  const { log, store } = parts
  const groups = new Set<string>()
  for (const offsets of parts.offsets.all()) {
    for (const id of offsets.offsets.keys()) {
      if (!offsets.get(id)) continue
      if (settle(store, offsets, id)) groups.add(offsets.group)
      yield
    }
    yield
  }
  if (groups.size === 0) return
  log.warn(
    { groups: [...groups].slice(0, NAMED_MAX), count: groups.size },
    'some groups have offsets beyond the end of their queues; they continue with new messages',
  )
}

/** @returns whether the offset was corrected */
function settle(store: MessageStore, offsets: GroupTopicState, id: number): boolean {
  const { isDeleted, topic } = offsets
  const offset = offsets.get(id) ?? 0
  if (isDeleted || store.queues.reaches(topic, id, offset)) return false
  store.keepUpTo(topic, id, offset)
  const end = store.queues.existing(topic, id)?.maxOffset ?? 0
  // the broker corrects its own offsets in system topics itself
  if (offset <= end || isSystemTopic(topic)) return false
  offsets.commit(id, end)
  return true
}
