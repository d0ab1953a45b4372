import { messageOf } from '../../../../base/errors.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { isAnnounced } from '../kafka-topic.ts'

const RETRY_MS = 1000

/** Pins the topics that Kafka clients used before the group joined the catalogue, or just before a crash. */
export function pinUsedTopics({ broker, log, state }: LeaderParts, scope: Scope): void {
  const pin = (names: readonly string[]): void => {
    if (scope.isClosed) return
    const left = names.filter(
      (name) => broker.topics.get(name) && !isAnnounced(name) && !state.usedTopics.pin(name),
    )
    if (left.length > 0) scope.after(RETRY_MS, () => pin(left))
  }
  state.usedTopics.list().then(pin, (error) => {
    if (!scope.isClosed) log.warn({ error: messageOf(error) }, 'could not find the topics of Kafka clients')
  })
}
