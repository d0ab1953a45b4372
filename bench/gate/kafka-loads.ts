import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { requestFrame } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { GateBroker, LARGE_BODY, LITTLE_MEMORY, type LoadGroup, QUEUES, TOPIC } from './gate-broker.ts'

/** As many as the default batch of the Java client has. */
const BATCH_RECORDS = 15
const REQUESTS = 48
const COUNT = REQUESTS * QUEUES * BATCH_RECORDS

const SETTINGS = { ...LITTLE_MEMORY, kafkaWholeBatches: 'ALL' }

export async function produceLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start(SETTINGS)
  return { gate, warmRounds: 100, loads: { 'Kafka produce, 1 KiB': producing(gate) } }
}

export async function fetchLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start(SETTINGS)
  await producing(gate)()
  await gate.leaveOnlyFiles()
  const connection = gate.connect('kafka')
  const frame = requestFrame(Fetch, fetchOf(TOPIC, new Array<number>(QUEUES).fill(0)))
  const fetch = (): Promise<number> => gate.delivering(COUNT, () => connection.feed(frame))
  return { gate, warmRounds: 100, loads: { 'Kafka fetch from files, 1 KiB': fetch } }
}

/** Each request has a batch for each partition. */
function producing(gate: GateBroker): () => Promise<number> {
  const connection = gate.connect('kafka')
  const records = Array.from({ length: BATCH_RECORDS }, () => ({ value: LARGE_BODY }))
  const batch = batchOf(records, { baseTimeMs: Date.now() })
  const frame = requestFrame(PRODUCE, produceOf(TOPIC, new Array<Buffer>(QUEUES).fill(batch)))
  return () =>
    gate.storing(COUNT, () => {
      for (let i = 0; i < REQUESTS; i++) connection.feed(frame)
    })
}
