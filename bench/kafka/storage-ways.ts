import { MeasuredServer } from '../peer/measured-server.ts'
import type { ServerPlan } from '../peer/server-plan.ts'
import { buildGenerator, generate } from '../raw/generator.ts'
import type { StorageResult } from './kafka-result.ts'

/** With its defaults, the Java producer has batches of 16 KiB and five requests under way. */
const RECORDS = 15
const VALUE_BYTES = 1024
const BATCH_BYTES = 15_600
const IN_FLIGHT = 5

/**
 * Measures both ways to store such a batch, by RocketMQ's requests: a batch of single messages, and one message
 * of the same size. So neither figure includes Kafka's format.
 */
export async function measureStorage(
  plan: ServerPlan,
  run: number,
  times: { readonly warm: number; readonly seconds: number },
): Promise<StorageResult> {
  buildGenerator()
  const server = await MeasuredServer.start(plan)
  const [port, pids] = [await server.brokerPort(), server.brokerPids().join(',')]
  const load = { ...times, port, pids, connections: 1, window: IN_FLIGHT }
  const single = await generate({ ...load, kind: 'batch32', batch: RECORDS, body: VALUE_BYTES })
  const whole = await generate({ ...load, kind: 'bin', body: BATCH_BYTES })
  await server.stop()
  const [singleUs, wholeUs] = [single.serverCpuUsPerMessage, whole.serverCpuUsPerMessage / RECORDS]
  return { record: 'kafka-storage', run, singleUs, wholeUs }
}
