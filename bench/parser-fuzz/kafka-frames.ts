import { readdirSync } from 'node:fs'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { AnyApi } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import { WireReader } from '#ternmq/modules/kafka/gateway/codec/wire-reader.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import {
  batchAround,
  batchOf,
  produceOf,
  recordBytesOf,
} from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { requestFrame } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { BatchAt, COMPRESSIONS } from '#ternmq/protocol/batch/batch-layout.ts'
import { oneOf } from '../../test/gateways/drawn-frames.ts'
import { type Change, type Corpus, lengthPrefixed, some } from './corpus.ts'

const TOPIC = 'fuzzed'
const TEXTS = [
  TOPIC,
  TOPIC,
  TOPIC,
  'other',
  '',
  'consumer',
  'range',
  'retention.ms',
  '1',
  'größe',
  '__proto__',
]
const NUMBERS = [0, 0, 0, 1, 1, 2, -1, 100, 10_000]
const RECORDS = ['a', { key: 'k', value: null }, { value: 'b'.repeat(100), headers: [['h', 'v'] as const] }]
/** The key and the version of a request. */
const KEPT_BYTES = 4

/** Gives a schema random values. */
class DrawingReader extends WireReader {
  readonly #random: Random

  constructor(random: Random) {
    super()
    this.#random = random
    this.buffer = Buffer.alloc(16)
  }

  override skip(bytes: number): number {
    this.at = bytes
    return 0
  }

  override count(): number {
    return oneOf(this.#random, [0, 1, 1, 1, 2])
  }

  override int8(): number {
    return randomBelow(this.#random, 4)
  }

  override int16(): number {
    return oneOf(this.#random, NUMBERS)
  }

  override int32(): number {
    return this.int16()
  }

  override int64(): number {
    return this.int16()
  }

  override string(): string {
    return oneOf(this.#random, TEXTS)
  }

  override bytes(): Buffer {
    return oneOf(this.#random, [Buffer.alloc(0), this.#random.bytes(20), batchOf(RECORDS)])
  }
}

/** The gateway has no list of its calls without a broker, so this collects them from its modules. */
async function allApis(): Promise<AnyApi[]> {
  const folder = new URL('..', import.meta.resolve('#ternmq/modules/kafka/gateway/codec/api.ts'))
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()
  const modules = files.filter((file) => file.endsWith('.js') && !/\.test\.|test-kit/.test(file))
  const exported = await Promise.all(
    modules.map(async (file) => Object.values(await import(`${folder}${file}`))),
  )
  const isApi = (value: unknown): value is AnyApi =>
    typeof value === 'object' && value !== null && 'versionMax' in value && 'request' in value
  return [...new Set(exported.flat().filter(isApi))]
}

const APIS = await allApis()

function drawnRequest(random: Random): Buffer {
  const api = oneOf(random, APIS)
  const version = api.versionMin + randomBelow(random, api.versionMax - api.versionMin + 1)
  return requestFrame(api, api.request.read(new DrawingReader(random), version) as object, { version })
}

/** Its checksum is right, also if the records are changed. */
function produceFrame(random: Random, change: Change): Buffer {
  const compression = oneOf(random, COMPRESSIONS)
  const records =
    compression === 'none'
      ? recordBytesOf(RECORDS)
      : batchOf(RECORDS, { compression }).subarray(BatchAt.RECORDS)
  const batch = batchAround(change(records), RECORDS.length, { compression })
  return requestFrame(PRODUCE, produceOf(TOPIC, [batch]))
}

export const kafka: Corpus = {
  port: 'kafka',
  frames: (random, change) => [
    requestFrame(CreateTopics, { topics: [{ name: TOPIC, partitionCount: 2, replicationFactor: -1 }] }),
    ...some(random, 12, () =>
      randomBelow(random, 4) === 0 ? produceFrame(random, change) : drawnRequest(random),
    ),
    requestFrame(Fetch, fetchOf(TOPIC, [0], { partitionMaxBytes: 10_000 })),
  ],
  reframed: (frame, change) => lengthPrefixed(frame, change, KEPT_BYTES),
}
