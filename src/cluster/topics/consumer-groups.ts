import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../base/errors.ts'
import type { ChangedGroups, GroupEdit } from '../../broker/admin/shared-definitions.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import {
  CONSUMER_GROUPS,
  type ConsumerGroupEntry,
  consumerConfigOf,
  consumerGroupEntry,
  LEFTOVER_OFFSETS,
} from '../../protocol/catalogue/consumer-groups.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type ChangeScope, isClusterWide } from '../../protocol/model/change-scope.ts'
import { isSystemGroup } from '../../protocol/model/names.ts'
import {
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
} from '../../protocol/model/subscription-group-config.ts'
import { changeEach, type Masters, unlistedGroups } from './changes.ts'

/** Keeps admin-defined consumer groups the same at all broker groups. Offsets stay with each broker. */
export class ConsumerGroups {
  readonly #broker: Broker
  readonly #masters: Masters

  constructor(broker: Broker, masters: Masters) {
    this.#broker = broker
    this.#masters = masters
  }

  addSections(): void {
    const { catalogue } = this.#broker
    catalogue.add({
      kind: CONSUMER_GROUPS,
      keys: () => this.#nonDefaultGroupNames(),
      local: (name) => this.#localEntry(name),
      withDefaults: {
        keys: () => Array.from(this.#broker.groups.configs(), ({ groupName }) => groupName),
        local: (name) => this.#localEntry(name, true),
      },
      placement: {
        isHere: () => false,
        merge: (recorded, local, prevails) => (recorded && !prevails ? recorded : local),
      },
      apply: (name, entry) => (entry ? this.#write(entry) : this.#remove(name)),
    })
    catalogue.add({
      kind: LEFTOVER_OFFSETS,
      keys: () => [],
      local: () => undefined,
      apply: (key, left) =>
        left?.group === catalogue.group ? this.#dropLeftoverOffsets(key, left.consumerGroup) : undefined,
    })
  }

  covers(name: string): boolean {
    return !isSystemGroup(name)
  }

  has(name: string): boolean {
    return this.#broker.catalogue.get(CONSUMER_GROUPS, name) !== undefined
  }

  put(edits: readonly GroupEdit[]): Promise<ChangedGroups> {
    return this.#change(edits, (draft, { name, next }) => {
      const entry = draft.get(CONSUMER_GROUPS, name) ?? this.#localEntry(name)
      const config = next(entry && consumerConfigOf(entry))
      draft.set(CONSUMER_GROUPS, name, consumerGroupEntry(config, entry?.unreadable ?? []))
    })
  }

  setReadable(config: SubscriptionGroupConfig, topic: string, isReadable: boolean): Promise<ChangedGroups> {
    return this.#change([config.groupName], (draft, name) => {
      const entry =
        draft.get(CONSUMER_GROUPS, name) ?? consumerGroupEntry(config, this.#unreadableTopicsOf(config))
      const others = entry.unreadable.filter((each) => each !== topic)
      draft.set(CONSUMER_GROUPS, name, {
        ...entry,
        unreadable: isReadable ? others : [...others, topic].sort(),
      })
    })
  }

  /**
   * Deletes a consumer group. Tools call each running master, which deletes its own offsets. A request without a scope
   * may be meant for only one broker.
   */
  async delete(name: string, isOffsetsToo: boolean, scope: ChangeScope | undefined): Promise<ChangedGroups> {
    const down = isOffsetsToo && isClusterWide(scope) ? await unlistedGroups(this.#broker, this.#masters) : []
    const deletedMs = this.#broker.host.clock.nowMs()
    const changed = await this.#change([name], (draft) => {
      for (const group of down)
        draft.set(LEFTOVER_OFFSETS, `${name} ${group}`, { consumerGroup: name, group, deletedMs })
      draft.delete(CONSUMER_GROUPS, name)
    })
    if (isOffsetsToo) await this.#dropOffsets(name)
    return changed
  }

  async #change<Item>(
    items: readonly Item[],
    edit: (draft: CatalogueDraft, item: Item) => void,
  ): Promise<ChangedGroups> {
    await changeEach(this.#broker, items, edit)
    return [...this.#broker.catalogue.all(GROUPS)].flatMap(([name, { state }]) =>
      state === 'drained' ? [] : name,
    )
  }

  *#nonDefaultGroupNames(): Iterable<string> {
    for (const { groupName } of this.#broker.groups.configs())
      if (this.#localEntry(groupName)) yield groupName
  }

  /**
   * Returns a local consumer group as a catalogue entry. Undefined for one with default settings, unless
   * `isDefaultToo`.
   */
  #localEntry(name: string, isDefaultToo = false): ConsumerGroupEntry | undefined {
    const { groups } = this.#broker
    const config = groups.get(name)
    if (!config || !this.covers(name)) return undefined
    const unreadable = this.#unreadableTopicsOf(config)
    const isDefault = unreadable.length === 0 && isDeepStrictEqual(config, subscriptionGroupConfig(name))
    return isDefault && !isDefaultToo && groups.mayCreate(name)
      ? undefined
      : consumerGroupEntry(config, unreadable)
  }

  #unreadableTopicsOf(config: SubscriptionGroupConfig): string[] {
    const { groups } = this.#broker
    const topics = groups.forbiddenOf([config]).get(config.groupName)?.keys() ?? []
    return [...topics].filter((topic) => !groups.mayRead(config.groupName, topic))
  }

  #write(entry: ConsumerGroupEntry): void {
    const { groups } = this.#broker
    const [config, name, unreadable] = [consumerConfigOf(entry), entry.groupName, new Set(entry.unreadable)]
    if (!isDeepStrictEqual(config, groups.get(name))) groups.put(config)
    for (const topic of this.#unreadableTopicsOf(config))
      if (!unreadable.has(topic)) groups.setReadable(name, topic, true)
    for (const topic of unreadable) if (groups.mayRead(name, topic)) groups.setReadable(name, topic, false)
  }

  #remove(name: string): Promise<void> | undefined {
    const { claims, deletions } = this.#broker
    if (!claims.owningProtocolOf(name)) return deletions.deleteGroup(name, false)?.then(() => undefined)
    // Reset the group instead of deleting it: the broker that recorded the deletion did not know of its members here.
    this.#write(consumerGroupEntry(subscriptionGroupConfig(name), []))
    return undefined
  }

  #dropOffsets(name: string): Promise<unknown> | undefined {
    const { catalogue, deletions } = this.#broker
    const deleted = deletions.deleteGroup(name, true)
    const createdAgain = catalogue.get(CONSUMER_GROUPS, name)
    if (createdAgain) this.#write(createdAgain)
    return deleted
  }

  async #dropLeftoverOffsets(key: string, name: string): Promise<void> {
    const { catalogue, claims, host } = this.#broker
    if (!claims.owningProtocolOf(name)) await this.#dropOffsets(name)
    const confirm = async (): Promise<void> =>
      catalogue.change((draft) => draft.delete(LEFTOVER_OFFSETS, key), { reach: 'here' })
    // Do not await this: a catalogue change waits for the entries that are being applied, including this one.
    confirm().catch((error) =>
      host.log.warn({ group: name, error: messageOf(error) }, 'could not record that offsets are deleted'),
    )
  }
}
