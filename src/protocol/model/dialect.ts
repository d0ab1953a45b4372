import type { PortChecks } from './port-checks.ts'
import type { TopicConfig } from './topic-config.ts'

export type NameKind = 'topic' | 'group'

/**
 * How a protocol's names, messages and settings appear in the command line, the HTTP API, MCP and the dashboard. It is
 * small and pure, because each command loads it. Parts that equal the stored form are omitted.
 */
export interface Dialect {
  /** The protocol's name. */
  readonly name: string
  /** The protocol's name for messages to users, such as `Kafka`. */
  readonly title: string
  /** Whether every broker serves the protocol, so that tools need not ask. */
  readonly isAlwaysServed?: boolean
  /** Whether clients address a topic by partition number, which needs one broker or a catalogue that numbers them. */
  readonly numbersPartitions?: boolean
  readonly checks?: PortChecks
  readonly names?: Names
  readonly records?: RecordMapping
  readonly partitioner?: Partitioner
  readonly topicSettings?: TopicSettings
}

/** Converts between a protocol's topic or group names and the aliases under which brokers store them. */
interface Names {
  /** Returns the stored alias of a name. Undefined for a name that needs none, or is invalid. */
  aliasOf(kind: NameKind, name: string): string | undefined
  /** Returns the name for a stored alias. Undefined if the text is no alias. */
  nameOf(kind: NameKind, alias: string): string | undefined
}

/** A message as brokers store it. */
export interface StoredMessage {
  readonly properties: ReadonlyMap<string, string>
  /** Returns the decompressed body. */
  body(): Buffer
}

/** A message as the clients of a protocol see it. */
export interface ClientMessageView {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly (readonly [name: string, value: Buffer | null])[]
  /** The stored properties that do not represent the key, the value or a header. */
  readonly properties: readonly (readonly [name: string, value: string])[]
}

/** Converts keys and headers for a protocol in which plain properties cannot express them. */
interface RecordMapping {
  /** Returns the message as the protocol's clients see it. Undefined if they see just its properties and body. */
  contentOf(message: StoredMessage): ClientMessageView | undefined
  /** The properties that give a message this key. */
  propertiesOfKey(key: Buffer): Record<string, string>
  /** Whether the key index of a broker finds this key. */
  isIndexed(key: Buffer): boolean
}

/** How the default producer of a protocol chooses a queue. */
interface Partitioner {
  /** Returns the hash that selects the message's queue. Undefined if it can go to any queue. */
  hashOf(message: StoredMessage): number | undefined
  queueOf(hash: number, queueCount: number): number
}

interface TopicSettings {
  /** Prefix of the settings' names in the output of `topic describe`. */
  readonly prefix: string
  /** Returns a topic's protocol-specific settings. Undefined if its broker does not support them. */
  of(config: TopicConfig): ReadonlyMap<string, string> | undefined
  /** Says why a value is not fully honoured, such as `has no effect: ...`. Undefined if it is. */
  caveatOf?(name: string, value: string): string | undefined
  /** How to change the settings, for `topic create --config` and for cluster files, where `prefix` is their key. */
  readonly changes?: {
    readonly names: readonly string[]
    /** The common setting names, which input forms offer. */
    readonly usual: readonly string[]
    /**
     * Returns the value as it is stored.
     * @throws MqError invalidParameter
     */
    check(name: string, value: string): string
    /** Returns the change to a topic's configuration that replaces all these settings by `values`. */
    replacing(values: ReadonlyMap<string, string>): Partial<TopicConfig>
  }
}
