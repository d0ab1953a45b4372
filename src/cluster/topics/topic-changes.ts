import { MqError } from '../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { enablesCompaction } from '../../broker/admin/compactable.ts'
import type { ChangedGroups, NextTopic, TopicEdit } from '../../broker/admin/shared-definitions.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TopicState } from '../../broker/retention/topic-retention.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { hasQueue, queueCountOf } from '../../protocol/catalogue/partition-map.ts'
import { hasFixedNumbersAt, PINS, pinOf } from '../../protocol/catalogue/pins.ts'
import {
  DELETED_SHARES,
  type Share,
  shareKey,
  shareOf,
  TOPICS,
  type TopicEntry,
} from '../../protocol/catalogue/topics.ts'
import { type ChangeScope, isClusterWide } from '../../protocol/model/change-scope.ts'
import type { PartitionLayout } from '../../protocol/model/partition-layout.ts'
import { RESERVE_TIME, RETENTION_MS, retentionOfHours } from '../../protocol/model/reserve-time.ts'
import { changeEach } from './changes.ts'
import {
  checkPartitionsStay,
  partitionLocationsOf,
  setTopic,
  withPartitionList,
  withPartitionNumbers,
} from './numbering.ts'
import { evenGroups, PLACED_GROUPS_MAX, rankedGroups, takesQueues } from './placement.ts'
import type { RouteWatch } from './route-watch.ts'
import {
  idAt,
  newTopicId,
  removeShares,
  settingsOf,
  shareFor,
  withLocalTopic,
  withMoreQueues,
  withShare,
} from './topic-entries.ts'
import type { TopicView } from './topic-view.ts'

/** Records admins' topic changes in the catalogue. A `ChangeScope` says which groups they apply to. */
export class TopicChanges {
  readonly #broker: Broker
  readonly #view: TopicView
  readonly #routes: Pick<RouteWatch, 'start'>

  constructor(broker: Broker, view: TopicView, routes: Pick<RouteWatch, 'start'>) {
    this.#broker = broker
    this.#view = view
    this.#routes = routes
  }

  /** Creates or updates topics in the catalogue. @throws MqError invalidParameter if no group can take the queues */
  async put(
    edits: readonly TopicEdit[],
    scope: ChangeScope | undefined,
    untilMs?: number,
  ): Promise<ChangedGroups> {
    const { definitions, host, store } = this.#broker
    const slices = new WorkSlices(host.clock)
    for (const { layout, name, next } of store.isTiered ? edits : []) {
      const present = layout ? undefined : this.#view.stateOf(name)
      if (present && enablesCompaction(present.configs, next(present).configs))
        await definitions.checkOtherHistory(name)
      if (slices.isDue()) await slices.pause()
    }
    const shares = await changeEach(
      this.#broker,
      edits,
      (draft, edit) => this.#put(draft, edit, scope),
      untilMs,
    )
    const groups = new Set<string>()
    for (const ofTopic of shares) for (const { group } of ofTopic) groups.add(group)
    return [...groups]
  }

  /** Deletes topics. Without a scope, groups that are down keep a topic unless the tool deletes it at a NameServer. */
  async delete(
    names: readonly string[],
    scope: ChangeScope | undefined,
    untilMs?: number,
  ): Promise<ChangedGroups> {
    const { catalogue, definitions, deletions, host, topics } = this.#broker
    const own = catalogue.group
    const edit = (draft: CatalogueDraft, name: string): string[] => {
      const entry = this.#entryIn(draft, name)
      // Check only explicit one-broker deletions: RocketMQ's tools delete a whole topic one broker at a time.
      if (entry && scope === 'broker') {
        const shares = entry.shares.filter(({ group }) => group !== own)
        checkPartitionsStay(draft, name, { ...entry, shares }, definitions.pinningClients)
      }
      const all = entry?.shares.map(({ group }) => group) ?? []
      const groups = all.filter((group) => isClusterWide(scope) || group === own)
      const local = this.#view.local(name)
      if (local) draft.delete(DELETED_SHARES, shareKey(name, local.id, own))
      removeShares(draft, name, groups)
      return groups
    }
    const editAll = (draft: CatalogueDraft): string[] => names.flatMap((name) => edit(draft, name))
    const groups = await catalogue.change(editAll, { reach: 'live', untilMs })
    const slices = new WorkSlices(host.clock)
    for (const name of names) {
      if (name !== names[0] && slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      deletions.checkOpen()
      // Offsets and timers can exist without their topic, so delete them too.
      if (!topics.get(name)) await deletions.deleteTopicSafely(name, () => !topics.get(name))
      if (!isClusterWide(scope)) await this.#watchRemainingGroups(name, scope)
    }
    return [...new Set(groups)]
  }

  async #watchRemainingGroups(name: string, scope: ChangeScope | undefined): Promise<void> {
    const { catalogue, host } = this.#broker
    const groups = catalogue.get(TOPICS, name)?.shares.map(({ group }) => group)
    if (!groups) return
    const revision = catalogue.table.log.entry(TOPICS.name, name)?.revision
    const edit = (draft: CatalogueDraft): boolean => {
      const isUnchanged = draft.revisionOf(TOPICS, name) === revision
      if (isUnchanged) removeShares(draft, name, groups)
      return isUnchanged
    }
    const fields = { topic: name, groups: groups.join(', ') }
    host.log.info(
      fields,
      `other groups still have the topic. To delete all of it: ternmq topic delete ${name}`,
    )
    if (scope) return
    await this.#routes.start(name, groups, async () => {
      if (await catalogue.change(edit, { reach: 'here' }))
        host.log.warn(
          fields,
          'the topic was deleted at a NameServer, so the groups that are down lose it too',
        )
    })
  }

  /**
   * Returns the groups that can get a topic's queues, best first.
   * @throws MqError invalidParameter if there is none
   */
  rankedGroupsFor(name: string): string[] {
    const { catalogue } = this.#broker
    const groups = rankedGroups(name, catalogue.all(GROUPS))
    if (groups.length > 0) return groups
    throw new MqError('invalidParameter', `cannot place topic ${name}: no active broker group takes topics`)
  }

  /**
   * Returns a topic entry with the settings of `topic`, and with queues on more groups.
   * @throws MqError invalidParameter if one of the groups takes no queues
   */
  withMoreGroups(
    draft: CatalogueDraft,
    entry: TopicEntry | undefined,
    topic: NextTopic,
    groups: readonly string[],
  ): TopicEntry {
    const name = topic.config.topicName
    if (!entry && draft.get(GROUPS, name))
      throw new MqError('invalidParameter', `topic ${name} conflicts with the system topic of that broker`)
    const id = newTopicId(this.#broker.host, name)
    const shares = [...(entry?.shares ?? [])]
    for (const group of groups.filter((each) => !shareOf(entry, each)).sort()) {
      if (!takesQueues(draft.get(GROUPS, group)))
        throw new MqError(
          'invalidParameter',
          `cannot put topic ${name} on ${group}, which is being drained or takes no topics. Choose another broker`,
        )
      shares.push({ ...shareFor(group, topic.config), id: entry && id })
    }
    return { id, ...entry, shares, ...settingsOf(topic) }
  }

  /**
   * Creates a topic with partitions, or adds some, and pins it.
   * @throws MqError invalidParameter
   */
  addPartitions(
    draft: CatalogueDraft,
    entry: TopicEntry | undefined,
    topic: NextTopic,
    layout: PartitionLayout,
  ): readonly Share[] {
    const name = topic.config.topicName
    const pin = pinOf(draft, name, entry)
    const present = entry
      ? partitionLocationsOf(withPartitionNumbers(entry, entry, hasFixedNumbersAt(draft, name, entry)))
      : []
    if (entry && !present.every((place) => hasQueue(entry, place)))
      throw new MqError(
        'invalidParameter',
        `partitions of topic ${name} have lost their queues. First add queues with ternmq topic create ${name} --broker`,
      )
    const addedCount = layout.count - present.length
    if (addedCount <= 0 || addedCount !== (layout.assigned?.length ?? addedCount))
      throw new MqError('invalidParameter', `topic ${name} has ${present.length} partitions by now`)
    const having = present.map(({ group }) => group)
    const groups =
      layout.assigned ?? evenGroups(this.#groupsForPartitions(name, layout, having), having, addedCount)
    const config = { ...topic.config, readQueueNums: 0, writeQueueNums: 0 }
    let next = this.withMoreGroups(draft, entry, { ...topic, config }, [...new Set(groups)])
    const places = [...present]
    for (const group of groups) {
      const share = shareOf(next, group) as Share
      places.push({ group, queueId: queueCountOf(share) })
      next = withShare(next, withMoreQueues(share, 1))
    }
    draft.set(TOPICS, name, withPartitionList(next, places))
    if (!pin) draft.set(PINS, name, { id: next.id, hasWholeBatches: layout.hasWholeBatches })
    return next.shares
  }

  /**
   * Returns the broker groups for new partitions. If none accepts topics, an existing topic grows on its current
   * groups, and a new one is refused later.
   */
  #groupsForPartitions(
    name: string,
    { groups }: PartitionLayout,
    having: readonly string[],
  ): readonly string[] {
    const ranked = rankedGroups(name, this.#broker.catalogue.all(GROUPS)).filter((each) =>
      groups.includes(each),
    )
    if (ranked.length > 0) return ranked
    return having.length > 0 ? [...new Set(having)] : groups
  }

  #put(
    draft: CatalogueDraft,
    { layout, name, next, stated = [] }: TopicEdit,
    scope: ChangeScope | undefined,
  ): readonly Share[] {
    const own = this.#broker.catalogue.group
    const entry = this.#entryIn(draft, name)
    const present = this.#view.stateIn(name, entry)
    const topic = withSingleRetentionTime(next(present), present)
    if (layout) return this.addPartitions(draft, entry, topic, layout)
    const grown = this.withMoreGroups(
      draft,
      entry,
      topic,
      this.#targetGroups(name, entry === undefined, scope),
    )
    // Apply only what differs, so that groups keep their own queue counts when a tool sends back what it has read here.
    const [before, now] = [shareFor(own, present.config ?? topic.config), shareFor(own, topic.config)]
    const keys = (['read', 'write', 'perm'] as const).filter(
      (key) => before[key] !== now[key] || stated.includes(key),
    )
    const changes = Object.fromEntries(keys.map((key) => [key, now[key]]))
    const shares = grown.shares.map((share) =>
      isClusterWide(scope) || share.group === own ? { ...share, ...changes } : share,
    )
    checkPartitionsStay(draft, name, { ...grown, shares }, this.#broker.definitions.pinningClients)
    if (shares.length > 0) setTopic(draft, name, { ...grown, shares })
    return shares
  }

  #targetGroups(name: string, isNew: boolean, scope: ChangeScope | undefined): string[] {
    const { catalogue } = this.#broker
    if (scope === 'spread') return this.rankedGroupsFor(name)
    if (scope === 'cluster') return isNew ? this.rankedGroupsFor(name).slice(0, PLACED_GROUPS_MAX) : []
    // Skip this group silently: a refusal would stop mqadmin before it has called the other brokers.
    return scope === 'broker' || takesQueues(catalogue.get(GROUPS, catalogue.group)) ? [catalogue.group] : []
  }

  /** Returns a topic's catalogue entry, merged with this group's local topic if the catalogue does not know that. */
  #entryIn(draft: CatalogueDraft, name: string): TopicEntry | undefined {
    const [entry, local] = [draft.get(TOPICS, name), this.#view.local(name)]
    return local && local.id !== idAt(this.#broker.catalogue.group, entry)
      ? withLocalTopic(entry, local)
      : entry
  }
}

/** Removes the attribute `reserve.time` if another retention time has replaced it. */
function withSingleRetentionTime(topic: NextTopic, present: TopicState): NextTopic {
  const time = topic.configs.get(RETENTION_MS)
  const attributes = new Map(topic.config.attributes)
  const isSet = time !== present.configs.get(RETENTION_MS) || topic.named?.includes(RETENTION_MS)
  if (isSet && (retentionOfHours(attributes.get(RESERVE_TIME)) ?? time) !== time)
    attributes.delete(RESERVE_TIME)
  return { ...topic, config: { ...topic.config, attributes } }
}
