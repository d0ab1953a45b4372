import type { Broker } from '../../../broker/broker.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import { WHOLE_BATCHES } from '../../../protocol/batch/stored-batch.ts'

/** The broker's defaults for how topics store Kafka batches. */
export interface BatchFormatSettings {
  /** Which topics store whole batches. `NEW`: those that Kafka clients created after the feature level allowed it. */
  readonly kafkaWholeBatches: 'NEW' | 'ALL' | 'NONE'
  readonly kafkaKeyIndex: boolean
}

type Configs = ReadonlyMap<string, string>

/** Decides which topics store each Kafka batch as one record (whole batches). Takes stored topic names. */
export class TopicBatchFormats {
  /** The topics created with whole batches. This is no topic setting, because AlterConfigs would overwrite it. */
  readonly table = new KeyedTable<true>({
    fileName: 'kafkaTopics.json',
    about: 'topics that Kafka clients have created with whole batches',
    journalKind: 'K',
    syncsAtOnce: true,
    topicOf: 'key',
    requires: WHOLE_BATCHES,
    codec: jsonEntries({ read: () => true, write: () => ({}) }),
  })
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Whether all replicas can read whole batches. */
  get isAllowed(): boolean {
    return this.#broker.store.features.allows(WHOLE_BATCHES)
  }

  /** Called when a Kafka client creates a topic, after its settings are stored. */
  created(topic: string, settings: BatchFormatSettings): void {
    if (this.isWholeWhenCreated(this.#configsOf(topic), settings)) this.table.set(topic, true)
  }

  /** Whether a topic that a Kafka client creates with these settings has whole batches. */
  isWholeWhenCreated(configs: Configs, settings: BatchFormatSettings): boolean {
    return this.#isWhole(configs, this.isWholeByDefault(undefined, settings))
  }

  /** Whether a Kafka client created the topic with whole batches, at any broker group. */
  wasCreatedWhole(topic: string): boolean {
    return this.table.get(topic) ?? this.#broker.definitions.shared?.pins.of(topic)?.hasWholeBatches ?? false
  }

  /** Whether a topic has whole batches by default. `topic` is undefined for one that a Kafka client will create. */
  isWholeByDefault(topic: string | undefined, { kafkaWholeBatches }: BatchFormatSettings): boolean {
    if (kafkaWholeBatches === 'NONE' || !this.isAllowed) return false
    return kafkaWholeBatches === 'ALL' || topic === undefined || this.wasCreatedWhole(topic)
  }

  isWhole(topic: string, settings: BatchFormatSettings): boolean {
    return this.#isWhole(this.#configsOf(topic), this.isWholeByDefault(topic, settings))
  }

  /** Whether the key index gets the keys and tags of whole batches. */
  isIndexed(topic: string, { kafkaKeyIndex }: BatchFormatSettings): boolean {
    return flagIn(this.#configsOf(topic), 'ternmq.key.index') ?? kafkaKeyIndex
  }

  #isWhole(configs: Configs, byDefault: boolean): boolean {
    return this.isAllowed && (flagIn(configs, 'ternmq.whole.batches') ?? byDefault)
  }

  #configsOf(topic: string): Configs {
    return this.#broker.policies.of(topic).configs
  }
}

function flagIn(configs: Configs, name: string): boolean | undefined {
  const value = configs.get(name)
  return value === undefined ? undefined : value.toLowerCase() === 'true'
}
