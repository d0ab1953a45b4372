// Reads three topics of one mixed log after restarts: from the disk, and then from a bucket with 50 ms per request.
import assert from 'node:assert/strict'
import { evictFiles } from '../measure/page-cache.ts'
import { ioCount } from '../measure/process-stats.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { delayingProxy } from './delaying-proxy.ts'
import { MIB, type Pulled, pull, RECORD_BYTES, send, TOPIC } from './loads.ts'
import { startBucket, TieredBroker } from './tiered-broker.ts'

const FILES = 2
const RATE = 30_000
const DELAY_MS = 50
const DENSE = { topic: TOPIC, percent: 98.9 }
const SPARSE = [
  { topic: 'rare', percent: 1 },
  { topic: 'rarer', percent: 0.1 },
]

type Share = typeof DENSE

export function measureReads(bench: Bench): Promise<void> {
  return withServers(async (t) => {
    const bucket = await startBucket(t)
    const broker = await TieredBroker.start(t, bench, bucket)
    await Promise.all(
      [DENSE, ...SPARSE].map((share) =>
        send(broker.port, {
          topic: share.topic,
          count: countOf(broker, share),
          rate: (RATE * share.percent) / 100,
          // a burst would put sparse messages side by side
          window: share === DENSE ? 128 : 1,
        }),
      ),
    )
    await broker.fillTo(FILES + 0.2)
    await broker.archived()
    for (let run = 0; run < bench.runs; run++) await readDisk(bench, broker)
    await broker.evict()
    const tieredStoreEndpoint = await delayingProxy(t, bucket.server.endpoint, DELAY_MS)
    await broker.server.restart({ settings: { tieredStoreEndpoint } })
    for (let run = 0; run < bench.runs; run++) await readBucket(bench, broker)
  })
}

async function readDisk({ note }: Bench, broker: TieredBroker): Promise<void> {
  for (const share of SPARSE) {
    const { ratio } = await readCold(broker, share, async () => ioCount(broker.pid, 'read_bytes'))
    note(
      'ternmq',
      `topic with ${share.percent} %: bytes from the disk per byte delivered`,
      ratio,
      'at most 8',
    )
  }
}

async function readBucket({ note }: Bench, broker: TieredBroker): Promise<void> {
  for (const share of SPARSE) {
    const { ratio } = await readCold(broker, share, () => broker.downloadedBytes())
    note(
      'ternmq',
      `topic with ${share.percent} %: bytes from the bucket per byte delivered`,
      ratio,
      'at most 2',
    )
  }
  const { bytes, firstMs, seconds } = await readCold(broker, DENSE, () => broker.downloadedBytes())
  note('ternmq', `${DELAY_MS} ms per request: first message, ms`, firstMs, 'at most 500')
  note('ternmq', `${DELAY_MS} ms per request: one dense queue, MiB/s`, bytes / MIB / seconds, 'at least 50')
}

async function readCold(
  broker: TieredBroker,
  share: Share,
  readBytes: () => Promise<number>,
): Promise<Pulled & { ratio: number }> {
  await broker.server.restart()
  await broker.archived()
  evictFiles(broker.server.dir)
  const before = await readBytes()
  const pulled = await pull(broker.port, share.topic, 0, countOf(broker, share))
  const ratio = ((await readBytes()) - before) / pulled.bytes
  assert.ok(ratio > 0.98, `only ${ratio} of ${share.topic} was cold. --store-dir must be on a disk`)
  return { ...pulled, ratio }
}

/** All topics end just before the last complete file does. */
function countOf({ fileBytes }: TieredBroker, { percent }: Share): number {
  return Math.floor((((FILES - 0.05) * fileBytes) / RECORD_BYTES) * (percent / 100))
}
