// Kills a broker at 10 MiB/s when its next upload is due, and replaces it from the bucket.
import { replaceStore, tierMetric } from '../../test/tiering/tier-probes.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { GIB, pull, RECORD_BYTES, STEADY_RATE, send, TOPIC, withConnection } from './loads.ts'
import { startBucket, TieredBroker, waitFor } from './tiered-broker.ts'

const HISTORY_FILES = 2
const LOCAL_FILES = 4

export function measureReplacement(bench: Bench): Promise<void> {
  const { note, runs } = bench
  return withServers(async (t) => {
    const bucket = await startBucket(t)
    const broker = await TieredBroker.start(t, bench, bucket)
    const { intervalMs, port, server } = broker
    const maxOffset = (): Promise<number> =>
      withConnection(port, (connection) => connection.maxOffset(TOPIC, 0))
    const dueBytes = (0.99 * STEADY_RATE * RECORD_BYTES * intervalMs) / 1000
    await broker.fillTo(HISTORY_FILES + 0.1)
    await broker.evict()
    await broker.fillTo(HISTORY_FILES + LOCAL_FILES)
    for (let run = 0; run < runs; run++) {
      await broker.archived()
      const due = waitFor(
        'a due upload',
        async () => (await tierMetric(server, 'upload_lag_bytes')) >= dueBytes,
        50,
      )
      await Promise.all([due, send(port, { rate: STEADY_RATE, warm: 0, seconds: 200 }, due)])
      const acknowledged = await maxOffset()
      await server.kill()
      const beganMs = performance.now()
      const { bytes } = await replaceStore(t, bucket, server)
      await server.start()
      const kept = await maxOffset()
      await send(port, { count: 1 })
      for (const offset of [0, kept - 1]) await pull(port, TOPIC, offset, offset + 1)
      const seconds = (performance.now() - beganMs) / 1000
      note('ternmq', 'replacement: messages lost, s', (acknowledged - kept) / STEADY_RATE, 'at most 15')
      note('ternmq', 'replacement: restored, GiB', bytes / GIB)
      note('ternmq', 'replacement: until it serves, s', seconds, 'at most 30 + 15 per GiB')
    }
  })
}
