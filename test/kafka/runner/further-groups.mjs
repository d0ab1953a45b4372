// For suites that start a group of their own shape: the other groups that `--shards` and `--replicas` ask for.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { BrokerProcess } from '#ternmq/test/harness/broker-process.ts'
import { startCluster } from '#ternmq/test/harness/cluster.ts'
import { eventually } from '#ternmq/test/harness/eventually.ts'

const ONE_MASTER = { shape: 'master-slave', brokerCount: 1 }

/**
 * Like `startCluster`. The group joins the catalogue of the others, which suffer no fault.
 * @param layout `shards` and `replicas`
 */
export async function startAmongOthers(dir, { shards = 1, replicas = 1 }, options) {
  if (shards === 1) return startCluster(options)
  const { protocols, t } = options
  const nameServer = options.nameServer ?? (await BrokerProcess.start(t, { command: 'namesrv' }))
  const start = ({ settings, ...group }) =>
    startCluster({
      ...{ t, protocols, nameServer, ...group, ...(group.shape === 'single' && ONE_MASTER) },
      settings: {
        catalogueGroup: 'other-1',
        ...(group.shape === 'single' && { brokerRole: undefined }),
        ...settings,
      },
    })
  for (let number = 1; number < shards; number++)
    await start({
      ...{ shape: replicas > 1 ? 'raft' : 'single', brokerCount: replicas },
      settings: { brokerName: `other-${number}` },
      each: (index) => ({ logPath: join(dir, `other-${number}-${index}.log`) }),
    })
  return start(options)
}

/** Faults prove nothing if the load avoids their group. So each group must have records of these topics. */
export async function assertSpread(cluster, { shards = 1 }, topics) {
  const client = await cluster.client()
  for (const topic of topics)
    await eventually(async () => {
      const groups = new Set()
      for (const queue of await client.admin.queues(topic))
        if ((await client.admin.maxOffset(queue)) > 0) groups.add(queue.brokerName)
      assert.equal(groups.size, shards, `only ${[...groups]} has records of ${topic}`)
    })
  await client.close()
}
