// Does a cold read of a topic with 1 % of the log take at most 8 times its size from the device? Each case writes a
// store, evicts its files from the page cache (with GNU dd), and reads one topic, its queues in turns. `near` reads
// synchronously, as near the end of the log, and `far` in the thread pool. Estimate: a record of 1.1 KiB touches 1.3
// pages of 4 KiB, which is 4.7 times its size.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealDisk } from '#ternmq/base/host/real/real-disk.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { TestStore, testHost, testSettings } from '#ternmq/store/test-kit/test-store.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'
import { evictFiles } from './measure/page-cache.ts'
import { ioCount } from './measure/process-stats.ts'

const KIB = 1024
const MIB = 1024 * KIB
const TOPIC = 'events'

const CASES = [
  { percent: 1, bodyKib: 1, queueCount: 4, ratioMax: 8 },
  { percent: 99, bodyKib: 1, queueCount: 16, ratioMax: 1.2 },
  { percent: 100, bodyKib: 16, queueCount: 4, ratioMax: 1.2 },
  { percent: 100, bodyKib: 1024, queueCount: 4, ratioMax: 1.2 },
] as const

type Case = (typeof CASES)[number]

const { values: options } = parseArgs({
  options: {
    'log-mib': { type: 'string', default: '512' },
    'store-dir': { type: 'string', default: tmpdir() },
  },
})
const checks: LimitCheck[] = []
for (const each of CASES) {
  const rootDir = mkdtempSync(join(options['store-dir'], 'ternmq-cold-read-'))
  try {
    const count = await fill(open(rootDir, 'near'), each)
    for (const way of ['near', 'far'] as const) checks.push(await measure(rootDir, each, way, count))
  } finally {
    rmSync(rootDir, { recursive: true })
  }
}
await reportLimits('cold-read', checks)

function open(rootDir: string, way: 'near' | 'far'): TestStore {
  const settings = testSettings({
    rootDir,
    commitLogDir: join(rootDir, 'commitlog'),
    commitLogFileBytes: 1024 * MIB,
    consumeQueueFileBytes: 6_000_000,
    flushDiskType: 'SYNC_FLUSH',
    tailBytesMax: 32 * MIB,
    cacheBytesMax: 16 * MIB,
    readLimits: {
      ...testSettings().readLimits,
      hotDistanceBytes: way === 'near' ? Number.MAX_SAFE_INTEGER : 0,
    },
  })
  const test = new TestStore(testHost(new RealDisk()), settings, new RealClock())
  test.store.open()
  return test
}

/** @returns the number of messages in the topic */
async function fill(test: TestStore, { bodyKib, percent, queueCount }: Case): Promise<number> {
  const random = new SeededRandom(1)
  const body = random.bytes(bodyKib * KIB)
  let count = 0
  while (test.store.confirmedEnd < Number(options['log-mib']) * MIB) {
    const sends = Array.from({ length: (4 * MIB) / body.length }, () => {
      const place =
        random.u32() % 100 < percent ? { topic: TOPIC, queueId: count++ % queueCount } : { topic: 'other' }
      return new Promise((resolve) => test.append({ ...place, body }, resolve))
    })
    await Promise.all(sends)
  }
  await test.store.close()
  return count
}

async function measure(
  rootDir: string,
  given: Case,
  way: 'near' | 'far',
  count: number,
): Promise<LimitCheck> {
  const test = open(rootDir, way)
  evictFiles(rootDir)
  const [bytesBefore, cpuBefore, beganMs] = [
    ioCount(process.pid, 'read_bytes'),
    process.cpuUsage(),
    performance.now(),
  ]
  const callsBefore = ioCount(process.pid, 'syscr')
  const read = await drain(test, given)
  const [ms, { system, user }] = [performance.now() - beganMs, process.cpuUsage(cpuBefore)]
  const calls = ioCount(process.pid, 'syscr') - callsBefore
  const ratio = (ioCount(process.pid, 'read_bytes') - bytesBefore) / read.bytes
  await test.store.close()
  assert.equal(read.count, count)
  assert.ok(ratio > 0.9, 'the files were not read from a device. Choose another --store-dir')
  return {
    name: `${given.percent} % of the log, ${given.bodyKib} KiB, ${given.queueCount} queues, ${way}`,
    text: `${ratio.toFixed(2)} times its ${(read.bytes / MIB).toFixed(1)} MiB (limit: ${given.ratioMax}), in ${Math.round(ms)} ms with ${Math.round((system + user) / 1000)} ms of CPU and ${calls} read calls`,
    isPassed: ratio <= given.ratioMax,
  }
}

async function drain({ store }: TestStore, { queueCount }: Case): Promise<{ bytes: number; count: number }> {
  const { queues, reader } = store
  const read = { bytes: 0, count: 0 }
  const places = Array.from({ length: queueCount }, (_, queueId) => ({
    queue: queues.existing(TOPIC, queueId) ?? assert.fail(),
    request: { queueOffset: 0, countMax: 32, bytesMax: MIB, filter: undefined },
  }))
  while (places.some(({ queue, request }) => request.queueOffset < queue.maxOffset))
    for (const { queue, request } of places) {
      while (reader.read(queue, request) === 'loading') await reader.load()
      request.queueOffset = reader.nextBeginOffset
      read.bytes += reader.slices.bytes
      read.count += reader.count
    }
  return read
}
