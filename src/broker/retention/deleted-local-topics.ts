import { LOCAL_MARK } from '../../protocol/model/remote-storage.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicPolicies } from './topic-policies.ts'

/** The name of the policy that remembers a deleted local topic. No topic can have it. */
export function deletedNameOf(topic: string): string {
  return `${topic} (deleted)`
}

/** Call it before the policy of a topic is deleted, because its dead letters and other copies stay. */
export function rememberLocal(policies: TopicPolicies, store: MessageStore, topic: string): void {
  if (store.isTiered && policies.of(topic).isLocal)
    policies.set(deletedNameOf(topic), new Map([[LOCAL_MARK, `${store.log.end} ${store.clock.nowMs()}`]]))
}

/** The deleted local topics, with the end of the log and the time of their deletion. */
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
