import { LOCAL_MARK } from '../../protocol/model/remote-storage.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicPolicies } from './topic-policies.ts'

/** The policy name under which a deleted local (never uploaded) topic is remembered. No topic can have this name. */
export function deletedNameOf(topic: string): string {
  return `${topic} (deleted)`
}

/** Remembers that a topic was local, as its dead letters and other copies stay. Call it before deleting the policy. */
export function rememberDeletedLocalTopic(policies: TopicPolicies, store: MessageStore, topic: string): void {
  if (store.isTiered && policies.of(topic).isLocal)
    policies.set(deletedNameOf(topic), new Map([[LOCAL_MARK, `${store.log.end} ${store.clock.nowMs()}`]]))
}

/** The deleted local topics, each with the log end and the time at its deletion. */
export function deletedLocalTopics(policies: TopicPolicies): Map<string, { logEnd: number; atMs: number }> {
  const suffix = deletedNameOf('')
  const names = [...policies.localTopics()].filter((name) => name.endsWith(suffix))
  return new Map(
    names.map((name) => {
      const [logEnd = 0, atMs = 0] = policies.of(name).configs.get(LOCAL_MARK)?.split(' ').map(Number) ?? []
      return [name.slice(0, -suffix.length), { logEnd, atMs }]
    }),
  )
}
