import { messageOf } from '../../../base/errors.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Draft } from '../../../broker/catalogue/section.ts'
import { idOf } from '../../../broker/metadata/topic-ids.ts'
import type { TopicPolicy } from '../../../broker/retention/topic-policies.ts'
import { recordOf, STREAM_TOPICS } from '../../../protocol/catalogue/topics.ts'
import { PUBLIC_STREAM_PREFIX } from '../../../protocol/model/names.ts'
import type { LeaderParts } from '../kafka-parts.ts'

const ROUND_MS = 1000
const TOPICS_PER_ROUND = 125

/** Tells the other groups of the topics that this group's streams have, because clients ask any broker for them. */
export function announceStreams(parts: LeaderParts, scope: Scope): void {
  const { catalogue, policies, topics } = parts.broker
  /** The settings with which each was announced. Undefined if it has changed since. */
  const announced = new Map<string, TopicPolicy | undefined>()
  const changed = (name: string): void => {
    if (name.startsWith(PUBLIC_STREAM_PREFIX) && !scope.isClosed) announced.set(name, undefined)
  }
  const round = async (): Promise<void> => {
    const due = [...announced.keys()]
      .filter((name) => announced.get(name) !== policies.of(name))
      .slice(0, TOPICS_PER_ROUND)
    for (const name of due) {
      if (topics.get(name)) announced.set(name, policies.of(name))
      else announced.delete(name)
    }
    try {
      if (due.length > 0)
        await catalogue.change((draft) => due.map((name) => record(parts, draft, name)), { reach: 'here' })
    } catch (error) {
      parts.log.warn(
        { error: messageOf(error) },
        'could not show streams to the Kafka clients of other groups yet',
      )
      for (const name of due) changed(name)
    }
    if (!scope.isClosed) scope.after(ROUND_MS, () => void round())
  }
  for (const { name } of topics.all()) changed(name)
  for (const [name, { shares }] of catalogue.all(STREAM_TOPICS))
    if (shares[0]?.group === catalogue.group) changed(name)
  topics.followRemovals(({ name }) => changed(name))
  topics.follow((configs) => {
    for (const { topicName } of configs) changed(topicName)
  })
  void round()
}

function record({ broker }: LeaderParts, draft: Draft, name: string): void {
  const { group } = broker.catalogue
  const topic = broker.topics.get(name)
  if (topic) {
    const { perm, readQueueNums: read, writeQueueNums: write } = topic.config
    const configs = recordOf(broker.policies.of(name).configs)
    draft.set(STREAM_TOPICS, name, { id: idOf(topic), shares: [{ group, read, write, perm }], configs })
  } else if (draft.get(STREAM_TOPICS, name)?.shares[0]?.group === group) draft.delete(STREAM_TOPICS, name)
}
