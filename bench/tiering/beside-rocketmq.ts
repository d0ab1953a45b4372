import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { rocketmqPlan } from '../peer/rocketmq.ts'
import { buildGenerator, generate } from '../raw/generator.ts'
import { type FolderLoad, measureRounds, ternmqOnFolder } from './folder-rounds.ts'
import { ONE_QUEUE, pull, RECORD_BYTES, TOPIC } from './loads.ts'
import { fileBytesOf, waitFor } from './tiered-broker.ts'

const ENTRY_BYTES = 20

export async function measureBesideRocketmq(bench: Bench): Promise<void> {
  buildGenerator()
  if (bench.labels.includes('ternmq'))
    await withServers(async (t) => {
      const server = await ternmqOnFolder(t, bench)
      await measureRounds(bench, server, loadAt(server.broker.port))
    })
  if (bench.labels.includes('rocketmq')) await withServers((t) => measureRocketmq(t, bench))
}

async function measureRocketmq(t: TestEnd, bench: Bench): Promise<void> {
  const { storeParent } = bench
  const folder = testFolder(t, storeParent)
  const settings = {
    mappedFileSizeCommitLog: fileBytesOf(bench),
    messageStorePlugIn: 'org.apache.rocketmq.tieredstore.TieredMessageStore',
    tieredBackendServiceProvider: 'org.apache.rocketmq.tieredstore.provider.PosixFileSegment',
    tieredStoreFilePath: folder,
    tieredStorageLevel: 'FORCE',
    tieredStoreGroupCommitTimeout: 100,
  }
  const server = await MeasuredServer.start(
    await rocketmqPlan({ storeParent, flushDiskType: 'ASYNC_FLUSH', heap: 'normal', settings }),
  )
  t.after(() => server.end('SIGKILL').then(() => server.stop()))
  const [pid = assert.fail('RocketMQ has ended')] = server.brokerPids()
  const tiered = (count: number): Promise<void> =>
    waitFor("RocketMQ's upload", () => entriesIn(folder) >= count)
  await measureRounds(bench, { label: 'rocketmq', pid, tiered }, loadAt(await server.brokerPort()))
}

function entriesIn(folder: string): number {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.includes(`/${TOPIC}/0/CONSUME_QUEUE/`))
    .reduce((sum, path) => sum + statSync(join(folder, path)).size / ENTRY_BYTES, 0)
}

function loadAt(port: number): FolderLoad {
  return {
    name: 'RocketMQ protocol',
    recordBytes: RECORD_BYTES,
    async write(count) {
      // RocketMQ refuses sends that have waited for 200 ms
      for (let left = count; left > 0; )
        left -= (await generate({ port, ...ONE_QUEUE, count: left })).messages
    },
    read: (from, end) => pull(port, TOPIC, from, end),
  }
}
