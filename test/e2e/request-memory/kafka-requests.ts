import assert from 'node:assert/strict'
import { gzipSync } from 'node:zlib'
import type { AnyApi } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { ITEMS_MAX, WireReader } from '#ternmq/modules/kafka/gateway/codec/wire-reader.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { DescribeConfigs } from '#ternmq/modules/kafka/gateway/topics/describe-configs.ts'
import { batchAround, batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { requestFrame } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { exchange, type MeasuredBroker, MIB, type Requests } from './measured-broker.ts'

export const KAFKA_REQUESTS: Requests = {
  'four Produce requests of 100 MiB at once': async (broker) => {
    const batch = batchOf(Array(100).fill({ value: Buffer.alloc(10_470) }))
    const frame = produceFrame(batch, 100)
    const codes = (await Promise.all([1, 2, 3, 4].map(() => produce(broker, frame)))).flat()
    assert.equal(codes.length, 400)
    // a broker whose disk is behind asks its clients to repeat
    for (let code of codes as (number | undefined)[]) {
      while (code === ErrorCode.REQUEST_TIMED_OUT) code = (await produce(broker, produceFrame(batch, 1)))[0]
      assert.equal(code, ErrorCode.NONE)
    }
  },
  'batches that inflate to 15 MiB': (broker) =>
    produce(
      broker,
      produceFrame(batchOf(Array(15).fill({ value: Buffer.alloc(MIB) }), { compression: 'gzip' }), 30),
    ),
  'batches that inflate beyond the limit': (broker) =>
    produce(
      broker,
      produceFrame(batchAround(gzipSync(Buffer.alloc(17 * MIB)), 1, { compression: 'gzip' }), 30),
    ),
  'batches of empty records': (broker) => produce(broker, produceFrame(batchOf(Array(131_072).fill('')), 12)),
  'a record of empty headers': (broker) =>
    produce(broker, produceFrame(batchOf([{ value: '', headers: Array(500_000).fill(['', null]) }]), 4)),
  'the settings of a topic 10,000 times': (broker) => {
    const resources = Array(10_000).fill({ type: 2, name: 'orders' })
    return exchange(
      broker.at('kafka'),
      requestFrame(DescribeConfigs, { resources, includeSynonyms: true, includeDocumentation: true }),
    )
  },
}

function produceFrame(batch: Buffer, count: number): Buffer {
  return requestFrame(PRODUCE, produceOf('orders', Array(count).fill(batch), { timeoutMs: 600_000 }), {
    version: 8,
  })
}

/** @returns the error codes */
async function produce(broker: MeasuredBroker, frame: Buffer): Promise<number[]> {
  const bytes = await exchange(broker.at('kafka'), frame)
  const { topics } = PRODUCE.response.read(new WireReader().begin(bytes, 8, bytes.length), 8)
  return topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
}

/** For each array of a call, requests in which it has as many items as the limit allows. */
export function widestRequests(api: AnyApi): Requests {
  const counter = new Inventor(-1, false)
  api.request.read(counter, api.versionMax)
  const entries = Array.from({ length: 2 * counter.arrayCount }, (_, index): [string, Requests[string]] => {
    const [array, isRepeated] = [index >> 1, index % 2 === 0]
    const frame = (): Buffer =>
      requestFrame(
        api,
        api.request.read(
          new Inventor(array, isRepeated, api.key === PRODUCE.key && isRepeated ? BATCH : undefined),
          api.versionMax,
        ) as object,
      )
    return [
      `${api.name}, array ${array}, ${isRepeated ? 'repeated' : 'distinct'}`,
      (broker) => exchange(broker.at('kafka'), frame()),
    ]
  })
  return Object.fromEntries(entries)
}

/** Gives a schema its values. Items either repeat a partition that exists, or are distinct below the longest names. */
class Inventor extends WireReader {
  arrayCount = 0
  readonly #wideArray: number
  readonly #isRepeated: boolean
  readonly #bytes: Buffer
  #number = 0

  constructor(wideArray: number, isRepeated: boolean, bytes: Buffer = Buffer.alloc(16)) {
    super()
    this.#bytes = bytes
    this.#wideArray = wideArray
    this.#isRepeated = isRepeated
    this.buffer = Buffer.alloc(16)
  }

  override skip(bytes: number): number {
    this.at = bytes
    return 0
  }

  override count(): number {
    const array = this.arrayCount++
    return array === this.#wideArray
      ? ITEMS_MAX - array
      : Number(this.#wideArray < 0 || array < this.#wideArray)
  }

  override int16(): number {
    return 1
  }

  override int32(): number {
    return this.#isRepeated ? 0 : this.#number++
  }

  override string(): string {
    if (this.#isRepeated) return 'orders'
    return String(this.#number++).padStart(this.arrayCount > this.#wideArray ? 16 : 0x7fff, 'n')
  }

  override bytes(): Buffer {
    return this.#bytes
  }
}

const BATCH = batchOf([''])
