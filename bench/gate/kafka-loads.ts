import { createHash } from 'node:crypto'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf, type TestRecord } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { requestFrame } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { GateBroker, LARGE_BODY, LITTLE_MEMORY, type LoadGroup, QUEUES, TOPIC } from './gate-broker.ts'

interface Shape {
  readonly partitions: number
  /** Each has a batch for each partition. */
  readonly requests: number
  readonly records: readonly TestRecord[]
  readonly compression?: 'zstd'
}

/** Batches of 16 KiB, the default of the Java client. */
const PLAIN: Shape = { partitions: QUEUES, requests: 48, records: Array(15).fill({ value: LARGE_BODY }) }

/** Batches of about 55 KiB before the compression. */
const ZSTD: Shape = { partitions: QUEUES, requests: 8, records: orders(140), compression: 'zstd' }

/** Batches of about 600 B. Those of a partition lie far apart in the log. */
const WIDE: Shape = { partitions: 1000, requests: 5, records: [{ value: LARGE_BODY.subarray(0, 530) }] }

const SETTINGS = { ...LITTLE_MEMORY, kafkaWholeBatches: 'ALL' }

export async function produceLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start(SETTINGS)
  const loads = {
    'Kafka produce, 1 KiB': producing(gate, PLAIN),
    'Kafka produce, zstd': producing(gate, ZSTD),
  }
  return { gate, warmRounds: 100, loads }
}

export function fetchLoads(): Promise<LoadGroup> {
  return backlog('Kafka fetch from files, 1 KiB', PLAIN, 100)
}

export function wideFetchLoads(): Promise<LoadGroup> {
  return backlog('Kafka fetch from files, 1,000 partitions', WIDE, 20)
}

/** The backlog must have at most 4 MiB in the log, so that it fits into one response. */
async function backlog(name: string, shape: Shape, warmRounds: number): Promise<LoadGroup> {
  const gate = await GateBroker.start(SETTINGS)
  gate.setQueueCount(shape.partitions)
  await producing(gate, shape)()
  await gate.leaveOnlyFiles()
  const connection = gate.connect('kafka')
  const frame = requestFrame(Fetch, fetchOf(TOPIC, new Array<number>(shape.partitions).fill(0)))
  const fetch = (): Promise<number> => gate.delivering(countOf(shape), () => connection.feed(frame))
  return { gate, warmRounds, loads: { [name]: fetch } }
}

function producing(gate: GateBroker, shape: Shape): () => Promise<number> {
  const { compression = 'none', partitions, records, requests } = shape
  const connection = gate.connect('kafka')
  const batch = batchOf(records, { baseTimeMs: Date.now(), compression })
  const frame = requestFrame(PRODUCE, produceOf(TOPIC, new Array<Buffer>(partitions).fill(batch)))
  return () =>
    gate.storing(countOf(shape), () => {
      for (let i = 0; i < requests; i++) connection.feed(frame)
    })
}

function countOf({ partitions, records, requests }: Shape): number {
  return partitions * requests * records.length
}

/** JSON events of about 400 bytes, which compress to a fifth. They have no keys, so the key index stays out. */
function orders(count: number): TestRecord[] {
  return Array.from({ length: count }, (_, index) => {
    const digits = createHash('sha512').update(String(index)).digest('hex')
    const items = [0, 1, 2, 3].map((at) => ({
      sku: digits.slice(32 + 24 * at, 56 + 24 * at),
      category: 'electronics',
      quantity: (index + at) % 5,
    }))
    return {
      value: JSON.stringify({ eventId: digits.slice(0, 32), type: 'order.created', currency: 'EUR', items }),
    }
  })
}
