import type { PortChecks } from './port-checks.ts'
import type { TopicConfig } from './topic-config.ts'

export type NameKind = 'topic' | 'group'

/**
 * What the command line, the HTTP API, MCP and the dashboard know of a protocol. It is pure and small, because each
 * command loads it. A protocol leaves out the parts in which it does not differ from the stored form.
 */
export interface Dialect {
  /** The name of its protocol. */
  readonly name: string
  /** For sentences, such as `Kafka`. */
  readonly title: string
  /** Whether each broker serves it, so that tools need not ask. */
  readonly isAlwaysServed?: boolean
  /** Whether its clients can use only topics that are on one broker, or whose partitions a catalogue numbers. */
  readonly numbersPartitions?: boolean
  readonly checks?: PortChecks
  readonly names?: Names
  readonly records?: Records
  readonly partitioner?: Partitioner
  readonly topicSettings?: TopicSettings
}

/** For a protocol with names that brokers store under an alias. */
interface Names {
  /** Undefined for a name that needs no alias, or is invalid. */
  aliasOf(kind: NameKind, name: string): string | undefined
  /** The reverse. Undefined if it is no alias. */
  nameOf(kind: NameKind, alias: string): string | undefined
}

/** A message as brokers store it. */
export interface StoredMessage {
  readonly properties: ReadonlyMap<string, string>
  /** Returns it without compression. */
  body(): Buffer
}

/** A message as the clients of a protocol see it. */
export interface Content {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly (readonly [name: string, value: Buffer | null])[]
  /** The stored properties that are none of these. */
  readonly properties: readonly (readonly [name: string, value: string])[]
}

/** For a protocol with keys or headers that plain properties cannot express. */
interface Records {
  /** Undefined if the properties and the body show all of it. */
  contentOf(message: StoredMessage): Content | undefined
  /** The properties that give a message this key. */
  propertiesOfKey(key: Buffer): Record<string, string>
  /** Whether the key index of a broker finds this key. */
  isIndexed(key: Buffer): boolean
}

/** How the default producer of a protocol chooses a queue. */
interface Partitioner {
  /** Undefined if the message can go to any queue. */
  hashOf(message: StoredMessage): number | undefined
  queueOf(hash: number, queueCount: number): number
}

interface TopicSettings {
  /** Precedes their names in `topic describe`. */
  readonly prefix: string
  /** The settings that a topic has. Undefined if its broker does not support them. */
  of(config: TopicConfig): ReadonlyMap<string, string> | undefined
  /** Says why a value is not fully honoured, such as `has no effect: ...`. Undefined if it is. */
  noteOf?(name: string, value: string): string | undefined
  /** For `topic create --config`, and for cluster files, where `prefix` is their key. */
  readonly changes?: {
    readonly names: readonly string[]
    /** The names that forms offer. */
    readonly usual: readonly string[]
    /**
     * Returns the value as it is stored.
     * @throws MqError invalidParameter
     */
    check(name: string, value: string): string
    /** Returns the change that replaces all of them. */
    replacing(values: ReadonlyMap<string, string>): Partial<TopicConfig>
  }
}
