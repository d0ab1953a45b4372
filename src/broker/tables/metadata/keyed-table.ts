import type { FormatFeature } from '../../../base/release.ts'
import { SizeTrackingMap } from '../../../base/size-tracking-map.ts'
import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { LargeMetadataTable } from './metadata.ts'
import type { TableCodec } from './table-codec.ts'

/** Returns the topic or consumer group to which an entry belongs. `'key'` means that the key is that name. */
type EntryOwnerOf<Value, Key> = ((key: Key, value: Value) => string) | (Key extends string ? 'key' : never)

/** Declares a `KeyedTable`: its file, journal format and replication. */
export interface TableSpec<Value, Key = string> {
  readonly fileName: string
  readonly about?: string | undefined
  readonly journalKind: string
  readonly syncsAtOnce: boolean
  readonly isOwn?: boolean
  readonly logTopic?: string
  readonly codec: TableCodec<Value, Key>
  /** The format feature of a replicated table that TernMQ 0.2.0 lacks. That release would drop the table. */
  readonly requires?: FormatFeature | undefined
  /** Whether the table is written and replicated even before its first entry. Default: false. */
  readonly isAlwaysStored?: boolean
  /** Maps an entry to its topic, so that deleting the topic deletes the entry. */
  readonly topicOf?: EntryOwnerOf<Value, Key>
  /** Maps an entry to its consumer group, so that deleting the group deletes the entry. */
  readonly groupOf?: EntryOwnerOf<Value, Key>
  /** Estimates the memory of an entry, for `memoryBytes`. */
  readonly bytesOf?: (value: Value, key: Key) => number
}

/**
 * A persistent key-value table. Each change is one journal line. A value must not be changed after `set`, because files
 * are written over several turns.
 */
export class KeyedTable<Value, Key = string> implements LargeMetadataTable {
  readonly fileName: string
  readonly about: string | undefined
  readonly journalKind: string
  readonly syncsAtOnce: boolean
  readonly isOwn: boolean
  readonly logTopic: string | undefined
  readonly requires: FormatFeature | undefined
  isUnused: boolean
  onChange: (text: string) => void = () => undefined
  beforeSet: () => void = () => undefined
  /**
   * Called for changes that come from a file, the journal or another broker.
   * @param key undefined if the whole content was replaced
   */
  onLoaded: (key: Key | undefined) => void = () => undefined
  /** The table's content. Changing this map directly writes no journal line. */
  protected entries: Map<Key, Value>
  readonly #spec: TableSpec<Value, Key>

  constructor(spec: TableSpec<Value, Key>) {
    this.fileName = spec.fileName
    this.about = spec.about
    this.journalKind = spec.journalKind
    this.syncsAtOnce = spec.syncsAtOnce
    this.isOwn = spec.isOwn ?? false
    this.logTopic = spec.logTopic
    this.requires = spec.requires
    this.isUnused = !spec.isAlwaysStored
    this.#spec = spec
    this.entries = this.#newEntries()
  }

  get memoryBytes(): number {
    return this.entries instanceof SizeTrackingMap ? this.entries.bytes : 0
  }

  get all(): ReadonlyMap<Key, Value> {
    return this.entries
  }

  get(key: Key): Value | undefined {
    return this.entries.size === 0 ? undefined : this.entries.get(key)
  }

  /** @throws MqError notSupported below the feature level that the table requires */
  set(key: Key, value: Value): void {
    this.beforeSet()
    this.isUnused = false
    this.entries.set(key, value)
    this.onChange(this.#spec.codec.encodeLine(key, value, false))
  }

  delete(key: Key): void {
    const value = this.entries.get(key)
    if (value === undefined) return
    this.entries.delete(key)
    this.onChange(this.#spec.codec.encodeLine(key, value, true))
  }

  topicDeleted(topic: string): void {
    this.#deleteOwned(this.#spec.topicOf, topic)
  }

  groupDeleted(group: string): void {
    this.#deleteOwned(this.#spec.groupOf, group)
  }

  *prepare(content: Buffer): Steps<() => void> {
    const decoded = this.#spec.codec.decodeFile(yield* JsonFields.ofFileInSteps(content, this.fileName))
    const entries = this.#newEntries()
    yield* forEachInSteps('next' in decoded ? yield* decoded : decoded, (entry) => entries.set(...entry))
    return () => {
      this.isUnused = false
      this.entries = entries
      this.onLoaded(undefined)
    }
  }

  replay(text: string): void {
    const [key, value] = this.#spec.codec.decodeLine(text)
    this.isUnused = false
    if (value === undefined) this.entries.delete(key)
    else this.entries.set(key, value)
    this.onLoaded(key)
  }

  content(): FastJsonObject {
    return this.#spec.codec.encodeFile([...this.entries])
  }

  clearedContent(): FastJsonObject | undefined {
    return this.entries.size > 0 ? this.#spec.codec.encodeFile([]) : undefined
  }

  #newEntries(): Map<Key, Value> {
    return this.#spec.bytesOf ? new SizeTrackingMap(this.#spec.bytesOf) : new Map()
  }

  #deleteOwned(owner: EntryOwnerOf<Value, Key> | undefined, name: string): void {
    if (typeof owner === 'function') {
      for (const [key, value] of this.entries) if (owner(key, value) === name) this.delete(key)
    } else if (owner) this.delete(name as Key)
  }
}
