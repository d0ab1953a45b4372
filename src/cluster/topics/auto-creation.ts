import { MqError, messageOf } from '../../base/errors.ts'
import { RateLimitedLog } from '../../base/rate-limited-log.ts'
import type { Broker } from '../../broker/broker.ts'
import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import type { TopicUse } from '../../broker/tables/metadata/topic-table.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { shareOf, TOPICS, type TopicEntry } from '../../protocol/catalogue/topics.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import { setTopic } from './numbering.ts'
import { PLACED_GROUPS_MAX, takesQueues } from './placement.ts'
import type { TopicChanges } from './topic-changes.ts'
import { topicAt } from './topic-entries.ts'
import type { TopicView } from './topic-view.ts'

/**
 * How long an auto-created topic may spread to more groups. Producers send it to any broker until they reload the
 * route, by default after 30 s.
 */
const GROWING_MS = 60_000

/** Longest wait for the catalogue. It is below the 3 s after which RocketMQ's producers time out. */
const WAIT_MS_MAX = 2500

/** Records in the catalogue the topics that clients create by using them. */
export class AutoCreation {
  readonly #broker: Broker
  readonly #view: TopicView
  readonly #changes: TopicChanges
  readonly #log: RateLimitedLog
  readonly #pending = new Map<string, Promise<void>>()
  readonly #onApplied = new Map<string, () => void>()

  constructor(broker: Broker, view: TopicView, changes: TopicChanges) {
    this.#broker = broker
    this.#view = view
    this.#changes = changes
    this.#log = new RateLimitedLog(broker.host.log, broker.host.clock)
    broker.topics.follow((configs) => {
      for (const { topicName } of configs) this.#onApplied.get(topicName)?.()
    })
  }

  /** Creates a topic through the catalogue. Returns undefined if the catalogue does not manage it. */
  readonly create = (config: TopicConfig, use: TopicUse): Promise<void> | undefined => {
    const { catalogue } = this.#broker
    const name = config.topicName
    if (!(catalogue.isJoined || catalogue.held) || !this.#view.covers(name)) return undefined
    const entry = catalogue.get(TOPICS, name)
    if (entry && !shareOf(entry, catalogue.group) && !this.#mayGrow(name, use))
      throw this.#noQueuesHereError(name)
    const pending = this.#pending.get(name) ?? this.#create(config, use)
    this.#pending.set(name, pending)
    return pending
  }

  async #create(config: TopicConfig, use: TopicUse): Promise<void> {
    const { catalogue, scope, topics } = this.#broker
    const name = config.topicName
    let failure: unknown = new MqError(
      'busy',
      `cannot create topic ${name} now: the catalogue does not respond`,
    )
    const record = async (): Promise<void> => {
      try {
        await catalogue.held
        if (catalogue.isJoined)
          await catalogue.change((draft) => this.#edit(draft, config, use), { reach: 'here' })
        else topics.ensure(name, config)
        failure = this.#noQueuesHereError(name)
      } catch (error) {
        this.#log.warn({ topic: name, error: messageOf(error) }, 'could not create a topic for a client')
        failure = error
      }
    }
    const applied = new Promise<void>((resolve) => this.#onApplied.set(name, resolve))
    await scope.sleep(WAIT_MS_MAX, Promise.race([applied, record()]))
    this.#onApplied.delete(name)
    this.#pending.delete(name)
    const isLaid = typeof use === 'object' && catalogue.get(TOPICS, name) !== undefined
    if (!topics.get(name) && !isLaid) throw failure
  }

  #edit(draft: CatalogueDraft, config: TopicConfig, use: TopicUse): void {
    const { group } = this.#broker.catalogue
    const name = config.topicName
    const entry = draft.get(TOPICS, name)
    if (!entry && typeof use === 'object')
      this.#changes.addPartitions(draft, undefined, { config, configs: use.configs ?? new Map() }, use)
    else if (!entry) setTopic(draft, name, this.#newEntry(draft, config, use))
    else if (this.#mayGrow(name, use))
      setTopic(draft, name, this.#changes.withMoreGroups(draft, entry, topicAt(group, name, entry), [group]))
  }

  #newEntry(draft: CatalogueDraft, config: TopicConfig, use: TopicUse): TopicEntry {
    const { catalogue, host } = this.#broker
    const topic = { config, configs: new Map() }
    const ranked = this.#changes.rankedGroupsFor(config.topicName)
    const first = use === 'send' && ranked.includes(catalogue.group) ? [catalogue.group] : []
    const groups = [...new Set([...first, ...ranked])].slice(0, PLACED_GROUPS_MAX)
    return {
      ...this.#changes.withMoreGroups(draft, undefined, topic, groups),
      autoCreatedMs: host.clock.nowMs(),
    }
  }

  #mayGrow(name: string, use: TopicUse): boolean {
    const { catalogue } = this.#broker
    return (
      use === 'send' &&
      this.#view.isNew(name, GROWING_MS) &&
      takesQueues(catalogue.get(GROUPS, catalogue.group))
    )
  }

  #noQueuesHereError(name: string): MqError {
    const { group } = this.#broker.catalogue
    return new MqError(
      'topicNotExist',
      `topic ${name} has no queues on ${group}. Use the brokers of its route`,
    )
  }
}
