import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it, type TestContext } from 'node:test'
import { RELEASE } from '#ternmq/base/release.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { MAIN } from '../harness/server-process.ts'
import { oldCluster, releasesOf } from './old-cluster.ts'
import { PREVIOUS } from './previous-release.ts'

export function rollingTests(): void {
  for (const shape of ['raft', 'master-slave'] as const)
    it(`${shape}: upgrades, rolls back and upgrades again member by member under load`, (t) => roll(t, shape))
}

async function roll(t: TestContext, shape: 'raft' | 'master-slave'): Promise<void> {
  const { cli, cluster, kafka, load } = await oldCluster(t, shape)
  const { brokers, namesrv } = cluster
  const force = shape === 'raft' ? [] : ['--force']
  const upgraded = new Set<BrokerProcess>()
  const expectLevel = (level: number): Promise<void> => {
    const expected = brokers.map((each) => (upgraded.has(each) ? `${RELEASE.version}/${level}` : '0.2.0/1'))
    return eventually(async () => assert.deepEqual(await releasesOf(namesrv, brokers), expected), {
      everyMs: 200,
    })
  }
  const promote = async (broker: BrokerProcess): Promise<void> => {
    // a replica that is behind for a moment is refused
    await eventually(
      async () =>
        (await cluster.settled()) === broker || cli.json('broker', 'promote', broker.address, ...force),
    )
    await load.progress()
  }

  for (const main of [MAIN, PREVIOUS, MAIN]) {
    for (const broker of brokers.toReversed()) {
      await broker.restart({ main })
      upgraded[main === MAIN ? 'add' : 'delete'](broker)
      await cluster.settled()
      await load.progress()
      await expectLevel(1)
      const { exitCode, out } = await cli.run('cluster', 'upgrade', '--dry-run')
      assert.equal(exitCode, upgraded.size === brokers.length ? 0 : 1, out)
      // so each release leads the other one
      if (broker === brokers.at(-1)) await promote(broker)
    }
    await promote(cluster.broker(0))
    await kafka.check(await cluster.settled())
  }

  await cli.json('cluster', 'upgrade', '--yes')
  await expectLevel(RELEASE.level)
  const replica = cluster.broker(1)
  await refuseRollback(replica)
  await replica.start({ main: MAIN })
  await promote(replica)
  await expectLevel(RELEASE.level)
  t.diagnostic(await load.finish())
  await load.checkStored(namesrv)
  await kafka.check(await cluster.settled())
}

/** Leaves the replica stopped. The compacted topic can raise its format at any time after the upgrade of the level. */
async function refuseRollback(replica: BrokerProcess): Promise<void> {
  await replica.stop()
  const { format } = JSON.parse(readFileSync(`${replica.dir}/ternmq/format.json`, 'utf8'))
  const starting = replica.start({ main: PREVIOUS })
  if (format > 1) return assert.rejects(starting, /has format 5, which needs TernMQ 0\.6\.0/)
  await starting
  await replica.process.printed(/TernMQ 0\.2\.0 does not support feature level/)
  assert.equal((await replica.readiness('/readyz/in-sync')).status, 503)
  await replica.stop()
}
