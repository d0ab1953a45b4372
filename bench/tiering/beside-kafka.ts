import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { TestEnd } from '../../test/harness/test-end.ts'
import { startJava } from '../../test/tiering/java-program.ts'
import { benchDir } from '../measure/paths.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { kafkaClasspath, kafkaNodes } from '../peer/kafka.ts'
import { ServerProcesses } from '../peer/server-processes.ts'
import { type FolderLoad, measureRounds, ternmqOnFolder } from './folder-rounds.ts'
import { BODY_BYTES, TOPIC } from './loads.ts'
import { fileBytesOf, waitFor } from './tiered-broker.ts'

export async function measureBesideKafka(bench: Bench): Promise<void> {
  if (bench.labels.includes('ternmq'))
    await withServers(async (t) => {
      const server = await ternmqOnFolder(t, bench)
      await measureRounds(bench, server, loadAt(t, server.broker.server.ports.kafka))
    })
  if (bench.labels.includes('kafka')) await withServers((t) => measureKafka(t, bench))
}

async function measureKafka(t: TestEnd, bench: Bench): Promise<void> {
  const processes = new ServerProcesses(bench.storeParent, 'kafka')
  t.after(() => processes.end('SIGKILL').then(() => processes.stop()))
  const [node = assert.fail('Kafka has no node')] = await kafkaNodes(processes.dir, 1, {
    'remote.log.storage.system.enable': true,
    'remote.log.storage.manager.class.name': 'org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
    'rsm.config.dir': join(processes.dir, 'tier'),
    'remote.log.metadata.manager.listener.name': 'CLIENTS',
    'rlmm.config.remote.log.metadata.topic.replication.factor': 1,
    'rlmm.config.remote.log.metadata.topic.min.isr': 1,
    'rlmm.config.remote.log.metadata.topic.num.partitions': 1,
    'remote.log.manager.task.interval.ms': 1000,
    'log.segment.bytes': fileBytesOf(bench),
    'log.local.retention.bytes': 1,
    'log.retention.check.interval.ms': 1000,
    'log.initial.task.delay.ms': 0,
    'log.segment.delete.delay.ms': 0,
  })
  processes.start(node)
  await processes.awaitPort(node, 120_000)
  const [pid = assert.fail('Kafka has ended')] = processes.pids()
  const segments = (): string[] =>
    readdirSync(join(processes.dir, node.name, `${TOPIC}-0`)).filter((name) => name.includes('.log'))
  const tiered = (): Promise<void> =>
    waitFor("the deletion of Kafka's local segments", () => segments().length === 1)
  await measureRounds(bench, { label: 'kafka', pid, tiered }, loadAt(t, node.port, 'remote.storage.enable'))
}

function loadAt(t: TestEnd, port: number, ...topicFlags: string[]): FolderLoad {
  const ask = startJava(t, [
    ...['-Xms512m', '-Xmx512m', '-XX:+UseParallelGC', '-cp', kafkaClasspath()],
    ...[
      join(benchDir, 'tiering/TierLoad.java'),
      `127.0.0.1:${port}`,
      TOPIC,
      String(BODY_BYTES),
      ...topicFlags,
    ],
  ])
  return {
    name: 'Kafka client',
    recordBytes: BODY_BYTES + 20,
    write: (count) => ask(`write ${count}`),
    read: (from, end) => ask(`read ${from} ${end}`),
  }
}
