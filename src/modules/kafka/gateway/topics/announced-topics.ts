import { messageOf } from '../../../../base/errors.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { CatalogueDraft } from '../../../../broker/tables/catalogue/section.ts'
import { idOf } from '../../../../broker/tables/metadata/topic-ids.ts'
import { withPartitionNumbers } from '../../../../cluster/topics/numbering.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import { ANNOUNCED_TOPICS, recordOf } from '../../../../protocol/catalogue/topics.ts'
import type { TopicConfig } from '../../../../protocol/model/topic-config.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { isAnnounced } from '../kafka-topic.ts'

const ROUND_MS = 1000
const TOPICS_PER_ROUND = 125

/** Publishes this broker group's stream and dead-letter topics, because clients ask any broker for them. */
export function announceTopics(parts: LeaderParts, scope: Scope): void {
  const { catalogue, policies, topics } = parts.broker
  /** The settings with which each topic was announced. Undefined if the topic has changed since. */
  const announced = new Map<string, TopicPolicy | undefined>()
  const changed = (name: string): void => {
    if (isAnnounced(name)) announced.set(name, undefined)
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
        await catalogue.change((draft) => due.map((name) => writeAnnouncement(parts, draft, name)), {
          reach: 'here',
        })
    } catch (error) {
      parts.log.warn(
        { error: messageOf(error) },
        'could not show topics to the Kafka clients of other groups yet',
      )
      for (const name of due) changed(name)
    }
    if (!scope.isClosed) scope.after(ROUND_MS, () => void round())
  }
  for (const { name } of topics.all()) changed(name)
  const review = (): void => {
    const { peers } = parts.state
    for (const [name, { shares }] of catalogue.all(ANNOUNCED_TOPICS))
      if (shares.some(({ group }) => group === peers.own || !peers.has(group))) changed(name)
  }
  review()
  const configured = (configs: readonly TopicConfig[]): void => {
    for (const { topicName } of configs) changed(topicName)
  }
  scope.onClose(parts.state.peers.watch(review))
  scope.onClose(topics.followRemovals(({ name }) => changed(name)))
  scope.onClose(topics.follow(configured))
  void round()
}

/** Writes a stream or dead-letter topic's catalogue entry, without the broker groups that were removed. */
function writeAnnouncement({ broker }: LeaderParts, draft: CatalogueDraft, name: string): void {
  const { group } = broker.catalogue
  const [topic, before] = [broker.topics.get(name), draft.get(ANNOUNCED_TOPICS, name)]
  const byGroup = new Map(before?.shares.map((share) => [share.group, share]))
  if (topic) {
    const { perm, readQueueNums: read, writeQueueNums: write } = topic.config
    byGroup.set(group, { group, read, write, perm, id: idOf(topic) })
  } else byGroup.delete(group)
  const shares = [...byGroup.values()].filter((share) => draft.get(GROUPS, share.group))
  const configs = topic ? recordOf(broker.policies.of(name).configs) : before?.configs
  const id = shares[0]?.id
  if (id !== undefined)
    draft.set(ANNOUNCED_TOPICS, name, withPartitionNumbers(before, { id, shares, configs }))
  else if (before) draft.delete(ANNOUNCED_TOPICS, name)
}
