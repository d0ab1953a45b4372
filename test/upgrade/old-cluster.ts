import type { TestContext } from 'node:test'
import { type ClusterOptions, startCluster } from '../harness/cluster.ts'
import { TestCli } from '../harness/test-cli.ts'
import { KafkaState } from './kafka-state.ts'
import { Load } from './load.ts'
import { PREVIOUS } from './previous-release.ts'

/** Small files, and no limits that depend on the disk of this machine. */
export const SETTINGS = {
  brokerName: 'group',
  mappedFileSizeCommitLog: 1024 * 1024,
  kafkaInitialRebalanceDelayMs: 0,
  maxHashSlotNum: 1000,
  maxIndexNum: 100_000,
  cleanFileForciblyEnable: false,
  diskSpaceWarningLevelRatio: 100,
}

const BY_SHAPE = { single: {}, raft: { raftLingerMs: 500 }, 'master-slave': { inSyncReplicas: 2 } }

/** Starts a group of the previous release, with Kafka state and a running load. */
export async function oldCluster(t: TestContext, shape: ClusterOptions['shape']) {
  const settings = { ...SETTINGS, ...BY_SHAPE[shape] }
  const cluster = await startCluster({ t, shape, main: PREVIOUS, protocols: ['kafka'], settings })
  const kafka = new KafkaState()
  await kafka.write(await cluster.leader())
  const load = await Load.start(await cluster.client(), t.signal)
  return { cluster, kafka, load, cli: new TestCli(cluster) }
}

/** `version/level` of the brokers, as `ternmq broker replication` shows them. */
export async function releasesOf(
  namesrv: string,
  brokers: readonly { address: string }[],
): Promise<string[]> {
  const rows = await new TestCli({ namesrv }).rows<Record<string, unknown>>('broker', 'replication')
  return brokers.map(({ address }) => {
    const row = rows.find((each) => each.address === address)
    return `${row?.version}/${row?.featureLevel}`
  })
}
