/** A format of stored or replicated data that older versions would misread. CONTRIBUTING.md says how to add one. */
export interface FormatFeature {
  /** The feature's name, which is stored and shown in errors. It never changes. */
  readonly name: string
  /** The feature level that allows the feature. Its first use raises the store's format to the same number. */
  readonly level: number
}

export const CATALOGUE_FEATURE: FormatFeature = { name: 'catalogue', level: 7 }
export const CONSUMER_PROTOCOL: FormatFeature = { name: 'consumer-protocol', level: 8 }
export const SHARE_GROUPS: FormatFeature = { name: 'share-groups', level: 8 }
export const DELETED_LETTERS: FormatFeature = { name: 'deleted-letters', level: 12 }
export const LOCAL_TOPICS: FormatFeature = { name: 'local-topics', level: 12 }
export const QUEUE_RULES: FormatFeature = { name: 'queue-rules', level: 12 }
export const TOPIC_RULES: FormatFeature = { name: 'topic-rules', level: 12 }

/** A TernMQ or RocketMQ version with the formats that it supports. Replicas send it in their handshake. */
export interface Release {
  readonly version: string
  /** The highest feature level and store format. */
  readonly level: number
  /** The names of the supported format features above level 1. */
  readonly features: readonly string[]
}

/** The release of this program. A test compares the version with package.json. */
export const RELEASE: Release = {
  version: '0.13.0',
  level: 12,
  features: [
    'catalogue',
    'client-pull-quotas',
    'consumer-protocol',
    'deleted-letters',
    'early-times',
    'hashed-users',
    'held-records',
    'host-users',
    'jms',
    'kafka-cluster',
    'local-topics',
    'long-names',
    'queue-rules',
    'queues',
    'segments',
    'separate-retries',
    'share-groups',
    'temporary-names',
    'tiered',
    'time-type-ranges',
    'topic-rules',
    'undecided-runs',
    'unified-rights',
    'whole-batches',
    'wide-offsets',
  ],
}

/** The release assumed for a TernMQ replica that reports none. */
export const RELEASE_0_2: Release = { version: '0.2.0', level: 1, features: [] }

export const RELEASE_0_1: Release = { version: '0.1.0', level: 1, features: [] }

export const ROCKETMQ_RELEASE: Release = { version: 'RocketMQ', level: 1, features: [] }

/** The first release that supports each level. */
export const FIRST_VERSIONS: Readonly<Record<number, string>> = {
  1: '0.1.0',
  2: '0.12.0',
  3: '0.12.0',
  4: '0.12.0',
  5: '0.12.0',
  6: '0.12.0',
  7: '0.12.0',
  8: '0.12.0',
  9: '0.12.0',
  10: '0.12.0',
  11: '0.12.0',
  12: '0.13.0',
}

/** Returns `TernMQ 0.2.0` or `RocketMQ`. */
export function programOf({ version }: Release): string {
  return version === ROCKETMQ_RELEASE.version ? version : `TernMQ ${version}`
}

/** Returns "TernMQ <version> or newer", for errors. */
export function programsSince(version: string | undefined): string {
  return version === undefined ? 'a newer TernMQ' : `TernMQ ${version} or newer`
}

/** First line of the CLI help. Hard-coded, because deriving it would make each command load all protocols. */
export const PRODUCT_DESCRIPTION = 'A message broker for RocketMQ, Kafka, RabbitMQ, ActiveMQ and MQTT clients'
