import type { Clock } from '../../../base/host.ts'
import type { FastJson, FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { type JsonBody, JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList, LazyTable, mapLazily } from '../../../protocol/json/lazy-json.ts'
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
  /** Called when a logical queue has moved to another broker. */
  onLeft: () => void = () => undefined
  /** Called when a mapping was created or changed. */
  onPut: () => void = () => undefined
  dataVersion: DataVersion = DATA_VERSION_ZERO
  readonly #clock: Clock
  #topics = new Map<string, StaticTopic>()
  /** The physical queues whose logical queue has moved away, by topic and queue id. */
  #movedQueues = new Map<string, LeftQueue>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a static topic; undefined for other topics. Every send and pull calls this. */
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

  /** Returns the full mappings as JSON, by topic. Default: those of all static topics. */
  details(topics?: readonly string[]): LazyTable {
    const some = topics?.flatMap((name) => this.#topics.get(name) ?? []) ?? [...this.#topics.values()]
    return new LazyTable(mapLazily(some, ({ mapping }) => [mapping.topic, queueMappingJson(mapping)]))
  }

  /** Stores a mapping, which the caller must have checked with `nextMapping`. */
  put(mapping: QueueMapping): void {
    this.#applyAndJournal(`+${encodeQueueMapping(mapping).toString()}`)
    this.onPut()
  }

  left(): LeftQueue[] {
    return [...this.#movedQueues.values()]
  }

  /** Whether this moved queue is still in the table, and no more of its late messages were forwarded since. */
  isCurrent(queue: LeftQueue): boolean {
    return this.#movedQueues.get(keyOf(queue))?.lateOffset === queue.lateOffset
  }

  putLeft(queue: LeftQueue): void {
    this.#applyAndJournal(`>${writeFastJson(leftQueueJson(queue))}`)
    this.onLeft()
  }

  delete(topic: string): void {
    if (this.#topics.has(topic)) this.#applyAndJournal(`-${topic}`)
  }

  load(content: JsonBody): void {
    const fields = JsonFields.ofBody(content, 'queue mappings')
    // Despite its name, this field of RocketMQ's file has the full mappings.
    this.#topics = fields.table(
      'topicQueueMappingInfoMap',
      (value, path) => new StaticTopic(readQueueMapping(new JsonFields(value, path))),
    )
    this.#movedQueues = new Map(
      fields.objects('leftQueues', readLeftQueue).map((queue) => [keyOf(queue), queue]),
    )
    this.dataVersion = readDataVersion(fields.optionalObject('dataVersion'))
  }

  replay(text: string): void {
    const rest = text.slice(1)
    if (text[0] === '-') {
      this.#topics.delete(rest)
      for (const [key, { topic }] of this.#movedQueues) if (topic === rest) this.#movedQueues.delete(key)
    } else if (text[0] === '>') {
      const queue = readLeftQueue(JsonFields.ofBody(Buffer.from(rest), 'left queue'))
      this.#movedQueues.set(keyOf(queue), queue)
    } else {
      const mapping = decodeQueueMapping(Buffer.from(rest))
      this.#topics.set(mapping.topic, new StaticTopic(mapping))
    }
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
  }

  content(): FastJsonObject {
    return {
      dataVersion: dataVersionJson(this.dataVersion),
      // `leftQueues` is a TernMQ addition, which RocketMQ ignores.
      leftQueues: new LazyList(mapLazily(this.left(), leftQueueJson)),
      topicQueueMappingInfoMap: this.details(),
    }
  }

  #applyAndJournal(text: string): void {
    this.replay(text)
    this.onChange(text)
  }
}

function keyOf({ queueId, topic }: LeftQueue): string {
  return `${topic} ${queueId}`
}
