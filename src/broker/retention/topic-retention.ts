import type { RecordScan } from '../../protocol/message/record-scan.ts'
import {
  longerRetention,
  RESERVE_TIME,
  RETENTION_MS,
  reserveTimeOf,
  retentionOfHours,
} from '../../protocol/model/reserve-time.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import { shownSettings } from '../tables/tier/local-topics.ts'
import type { DeletedLetters } from '../topics/view/deleted-letters.ts'
import { ADOPTABLE, DELETED_RECORDS } from './retention-rule.ts'
import type { StartOffsets } from './start-offsets.ts'
import type { TopicPolicies } from './topic-policies.ts'

type Settings = ReadonlyMap<string, string>

/** The changes to a topic's settings that one request asks for. */
export interface SettingsChange {
  readonly topicName: string
  /** Changes of RocketMQ's topic attributes, as `+name` and `-name`. */
  readonly attributes: Settings
  /** If set, replaces all settings that `givenSettingsOf` returns. The caller has validated the values. */
  readonly policy?: Settings | undefined
  /** The settings that the user has named explicitly, whether or not their value changes. */
  readonly named?: readonly string[] | undefined
}

/** A topic's new settings, and which of them the user has named explicitly. */
interface NamedSettings {
  readonly configs: Settings
  readonly named: readonly string[]
}

/** A topic and its settings, from the tables or from the catalogue. */
export interface TopicState {
  /** The topic's configuration. Undefined if the topic does not exist. */
  readonly config: TopicConfig | undefined
  readonly configs: Settings
  readonly isAdopted: boolean
}

interface TopicRetentionParts {
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly policies: TopicPolicies
  readonly starts: StartOffsets
  readonly views: { readonly deletedLetters: DeletedLetters }
}

/**
 * Merges the retention settings of all protocols. Only `retention.ms` has an effect; RocketMQ's `reserve.time`
 * attribute sets it. So an attribute stored by an older release does nothing until it is adopted.
 */
export class TopicRetention {
  /** Called after `deleteRecords`. */
  onRecordsDeleted: (topic: string) => void = () => undefined
  readonly #parts: TopicRetentionParts

  constructor(parts: TopicRetentionParts) {
    this.#parts = parts
    parts.policies.onRetentionSet = (topic, name) => {
      if (name === RETENTION_MS) this.dropOutdatedAttribute(topic)
    }
  }

  /** Whether a topic has a retention or start offsets that apply to the readers of all protocols. */
  readonly hasOneScope = (topic: string): boolean => {
    const { isAdopted, ownsExpiry } = this.#parts.policies.of(topic)
    return isAdopted && (ownsExpiry || this.#parts.starts.table.get(topic) !== undefined)
  }

  /** Whether a message is deleted for all readers. The store has it until its space is freed. */
  isDeleted(message: Pick<RecordScan, 'queueId' | 'queueOffset' | 'topic'>): boolean {
    if (this.#parts.views.deletedLetters.has(message, message.queueOffset)) return true
    return message.queueOffset < this.#parts.starts.of(message) && this.hasOneScope(message.topic)
  }

  /** Deletes the records before these offsets, by queue id. */
  deleteRecords(topic: string, offsets: ReadonlyMap<number, number>): void {
    this.#parts.starts.raise(topic, offsets)
    // Mark the deletion in the topic's policy to force a sync. Start offsets alone are not synced, and could be lost.
    this.#parts.policies.adopt(topic, DELETED_RECORDS)
    this.onRecordsDeleted(topic)
  }

  stateOf(topic: string): TopicState {
    const { configs, isAdopted } = this.#parts.policies.of(topic)
    return { config: this.#parts.topics.get(topic)?.config, configs, isAdopted }
  }

  /** The topic's settings without a `retention.ms` that only mirrors `reserve.time`, so that exports list it once. */
  givenSettingsOf(topic: string, state: TopicState = this.stateOf(topic)): Settings {
    const configs = shownSettings(this.#parts.store, state.configs)
    return isRetentionFromAttribute(state) ? withValue(configs, RETENTION_MS, undefined) : configs
  }

  /** Shows `retention.ms` as the attribute `reserve.time`, because RocketMQ's tools know only that. */
  withReserveTime(config: TopicConfig): TopicConfig {
    const { isAdopted, retentionMs } = this.#parts.policies.of(config.topicName)
    if (!isAdopted || retentionMs === undefined) return config
    return { ...config, attributes: withValue(config.attributes, RESERVE_TIME, reserveTimeOf(retentionMs)) }
  }

  /** The settings after a request. If it sets both `retention.ms` and `reserve.time`, the longer one applies. */
  settingsAfter(change: SettingsChange, before: TopicState): NamedSettings {
    const { attributes, named = [], policy } = change
    const configs = policy ?? before.configs
    const [stated, present] = [policy?.get(RETENTION_MS), before.configs.get(RETENTION_MS)]
    const time = retentionOfHours(attributes.get(`+${RESERVE_TIME}`))
    if (time !== undefined)
      return {
        configs: withValue(configs, RETENTION_MS, longerRetention(time, stated)),
        named: [...named, RETENTION_MS],
      }
    const isRemoved = attributes.has(`-${RESERVE_TIME}`)
    // Removing a `reserve.time` attribute that has no effect must not reset the effective `retention.ms`.
    const isReset = isRetentionFromAttribute(before)
      ? isRemoved || attributes.has(`+${RESERVE_TIME}`)
      : isRemoved && !before.config?.attributes.has(RESERVE_TIME)
    if (isReset) return { configs: withValue(configs, RETENTION_MS, stated), named }
    const isKept = isRetentionFromAttribute(before) && !named.includes(RETENTION_MS)
    return { configs: isKept ? withValue(configs, RETENTION_MS, stated ?? present) : configs, named }
  }

  /** Removes the `reserve.time` attribute if a different `retention.ms` has replaced it. */
  dropOutdatedAttribute(topic: string): void {
    if (!this.#hasOutdatedAttribute(topic)) return
    const { config } = this.#parts.topics.require(topic)
    this.#parts.topics.put({ ...config, attributes: withValue(config.attributes, RESERVE_TIME, undefined) })
  }

  /** The settings that still have the effect of an older release, as `name=value`. */
  unadoptedOf(topic: string): string[] {
    const { policies, starts } = this.#parts
    const { adopted, configs, isAdopted, ownsExpiry } = policies.of(topic)
    const found = ADOPTABLE.filter((name) => configs.has(name) && !adopted.includes(name))
      .map((name) => `${name}=${configs.get(name)}`)
      .filter((setting) => setting !== 'retention.bytes=-1' && setting !== 'cleanup.policy=delete')
    if (this.#hasOutdatedAttribute(topic)) found.push(`${RESERVE_TIME}=${this.#attributeOf(topic)}`)
    if (!isAdopted && !ownsExpiry && starts.table.get(topic)) found.push(DELETED_RECORDS)
    return found
  }

  /** The settings once they apply to all protocols. Of `retention.ms` and `reserve.time`, the longer one wins. */
  adoptedSettingsOf(topic: string): Settings {
    const { configs } = this.#parts.policies.of(topic)
    const time = retentionOfHours(this.#attributeOf(topic))
    return time === undefined
      ? configs
      : withValue(configs, RETENTION_MS, longerRetention(time, configs.get(RETENTION_MS)))
  }

  /** Gives all stored retention settings of a topic their full effect. */
  adopt(topic: string): void {
    const { policies } = this.#parts
    policies.set(topic, this.adoptedSettingsOf(topic), ADOPTABLE)
    if (!policies.of(topic).isAdopted) policies.adopt(topic, DELETED_RECORDS)
  }

  #attributeOf(topic: string): string | undefined {
    return this.#parts.topics.get(topic)?.config.attributes.get(RESERVE_TIME)
  }

  #hasOutdatedAttribute(topic: string): boolean {
    return (
      retentionOfHours(this.#attributeOf(topic)) !== undefined &&
      !isRetentionFromAttribute(this.stateOf(topic))
    )
  }
}

function isRetentionFromAttribute({ config, configs, isAdopted }: TopicState): boolean {
  const time = configs.get(RETENTION_MS)
  return isAdopted && time !== undefined && time === retentionOfHours(config?.attributes.get(RESERVE_TIME))
}

function withValue(settings: Settings, name: string, value: string | undefined): Settings {
  const changed = new Map(settings)
  if (value === undefined) changed.delete(name)
  else changed.set(name, value)
  return changed
}
