import type { Clock } from '../../../base/host.ts'
import type { FastJson, FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { type JsonBody, JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList, LazyTable, mapped } from '../../../protocol/json/lazy-json.ts'
import {
  DATA_VERSION_ZERO,
  type DataVersion,
  dataVersionJson,
  nextDataVersion,
  readDataVersion,
} from '../../../protocol/model/data-version.ts'
import {
  decodeQueueMapping,
  encodeQueueMapping,
  type QueueMapping,
  queueMappingJson,
  readQueueMapping,
} from '../../../protocol/model/queue-mapping.ts'
import type { MetadataTable } from '../../tables/metadata/metadata.ts'
import { type LeftQueue, leftQueueJson, readLeftQueue } from './left-queues.ts'
import { StaticTopic } from './static-topic.ts'

/** The static topics of a broker: RocketMQ's TopicQueueMappingManager and topicQueueMapping.json. */
export class QueueMappings implements MetadataTable {
  readonly fileName = 'topicQueueMapping.json'
  readonly about = 'queues of static topics'
  readonly journalKind = 'q'
  readonly syncsAtOnce = true
  onChange: (text: string) => void = () => undefined
  /** Called when a queue has moved away. */
  onLeft: () => void = () => undefined
  /** Called when a mapping was created or changed. */
  onPut: () => void = () => undefined
  dataVersion: DataVersion = DATA_VERSION_ZERO
  readonly #clock: Clock
  #topics = new Map<string, StaticTopic>()
  /** By topic and physical queue. */
  #left = new Map<string, LeftQueue>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined if the topic is not static. Sends and pulls call this. */
  get(topic: string): StaticTopic | undefined {
    return this.#topics.size === 0 ? undefined : this.#topics.get(topic)
  }

  all(): StaticTopic[] {
    return [...this.#topics.values()]
  }

  /** Returns all mappings by topic, converted by `jsonOf`. */
  json(jsonOf: (mapping: QueueMapping) => FastJson): Map<string, FastJson> {
    return new Map(Array.from(this.#topics, ([topic, { mapping }]) => [topic, jsonOf(mapping)]))
  }

  /** The whole mappings as JSON, by topic. Default: those of all static topics. */
  details(topics?: readonly string[]): LazyTable {
    const some = topics?.flatMap((name) => this.#topics.get(name) ?? []) ?? [...this.#topics.values()]
    return new LazyTable(mapped(some, ({ mapping }) => [mapping.topic, queueMappingJson(mapping)]))
  }

  /** The caller must have checked the mapping (`nextMapping`). */
  put(mapping: QueueMapping): void {
    this.#change(`+${encodeQueueMapping(mapping).toString()}`)
    this.onPut()
  }

  left(): LeftQueue[] {
    return [...this.#left.values()]
  }

  /** Whether the table still has this state of the queue. */
  isCurrent(queue: LeftQueue): boolean {
    return this.#left.get(keyOf(queue))?.lateOffset === queue.lateOffset
  }

  putLeft(queue: LeftQueue): void {
    this.#change(`>${writeFastJson(leftQueueJson(queue))}`)
    this.onLeft()
  }

  delete(topic: string): void {
    if (this.#topics.has(topic)) this.#change(`-${topic}`)
  }

  load(content: JsonBody): void {
    const fields = JsonFields.ofBody(content, 'queue mappings')
    // despite its name, this field of RocketMQ's file has the whole mappings
    this.#topics = fields.table(
      'topicQueueMappingInfoMap',
      (value, path) => new StaticTopic(readQueueMapping(new JsonFields(value, path))),
    )
    this.#left = new Map(fields.objects('leftQueues', readLeftQueue).map((queue) => [keyOf(queue), queue]))
    this.dataVersion = readDataVersion(fields.optionalObject('dataVersion'))
  }

  replay(text: string): void {
    const rest = text.slice(1)
    if (text[0] === '-') {
      this.#topics.delete(rest)
      for (const [key, { topic }] of this.#left) if (topic === rest) this.#left.delete(key)
    } else if (text[0] === '>') {
      const queue = readLeftQueue(JsonFields.ofBody(Buffer.from(rest), 'left queue'))
      this.#left.set(keyOf(queue), queue)
    } else {
      const mapping = decodeQueueMapping(Buffer.from(rest))
      this.#topics.set(mapping.topic, new StaticTopic(mapping))
    }
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
  }

  content(): FastJsonObject {
    return {
      dataVersion: dataVersionJson(this.dataVersion),
      // RocketMQ ignores this field
      leftQueues: new LazyList(mapped(this.left(), leftQueueJson)),
      topicQueueMappingInfoMap: this.details(),
    }
  }

  #change(text: string): void {
    this.replay(text)
    this.onChange(text)
  }
}

function keyOf({ queueId, topic }: LeftQueue): string {
  return `${topic} ${queueId}`
}
