import assert from 'node:assert/strict'
import { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { FIRST_VERSIONS, RELEASE } from '#ternmq/base/release.ts'
import { CreateAcls, DescribeAcls } from '#ternmq/modules/kafka/gateway/admin/acl-api.ts'
import { AlterClientQuotas } from '#ternmq/modules/kafka/gateway/admin/client-quotas.ts'
import { AlterUserScramCredentials } from '#ternmq/modules/kafka/gateway/admin/scram-users.ts'
import { ALL_ACLS, aclOf, upsertionOf } from '#ternmq/modules/kafka/test-kit/test-admin.ts'
import { ROOT } from '../e2e/guarded.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { logIn } from '../harness/kafka-login.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { backUp, restoreBackup } from './copies.ts'
import { FIRST_USES, LEVELS, OWN_TESTS } from './first-uses.ts'
import { Group, SETTINGS, type Shape } from './group.ts'
import { formatOf } from './levels.ts'
import { Load } from './load.ts'
import { expectRefusal } from './refusal.ts'
import { RELEASES, type Release, THIS_BUILD, V0_1, V0_2, V0_12 } from './releases.ts'
import { BY_STORE_TIME } from './samples/kafka.ts'
import { allOf, writeSamples } from './samples/samples.ts'
import type { Scenario } from './scenario.ts'

export const rollbackScenarios: readonly Scenario[] = [
  ...(['single', 'raft'] as const).map((shape) => ({
    release: V0_2,
    name: `${shape}: keeps the feature level through a rollback with writes, and in backups of both releases`,
    isLong: shape === 'raft',
    run: (t: TestContext) => keepLevel(t, shape),
  })),
  ...Object.entries(FIRST_USES).flatMap(([feature, use]) => {
    const level = LEVELS[feature] ?? 4
    // 0.1.0 checks no format
    return RELEASES.filter((release) => release !== V0_1 && release.level < level).map((release) => ({
      release,
      name: `refuses the store after the first use of ${feature}`,
      run: (t: TestContext) => refuseFormat(t, release, level, use),
    }))
  }),
  {
    release: V0_2,
    name: 'rolls back with ACLs and quotas, but not with a hashed user, which a backup keeps',
    run: keepHashedUser,
  },
  {
    release: V0_12,
    name: 'opens and backs up a store whose stop was interrupted on a full disk',
    run: afterInterruptedStop,
  },
  ...(['single', 'raft'] as const).map((shape) => ({
    release: V0_12,
    name: `${shape}: gets roles with the upgrade, and keeps the names of its topics protected`,
    isLong: shape === 'raft',
    run: (t: TestContext) => protectNames(t, shape),
  })),
  {
    release: V0_2,
    name: 'each feature of this build has a test of its refusal',
    run: async () =>
      assert.deepEqual([...Object.keys(FIRST_USES), ...OWN_TESTS].sort(), RELEASE.features.toSorted()),
  },
]

async function keepLevel(t: TestContext, shape: Shape): Promise<void> {
  const group = await Group.start(t, V0_2, { shape })
  const first = await writeSamples(await group.site(), 1)
  const load = await Load.start(group, 1)
  await load.finish()
  await group.restart(THIS_BUILD)
  await group.cli.json('cluster', 'upgrade', '--yes')
  await group.restart(V0_2)
  const check = allOf([first, await writeSamples(await group.site(), 1)])
  await group.restart(THIS_BUILD)
  const copies = []
  for (const build of [V0_2, THIS_BUILD])
    copies.push(await restoreBackup(t, group, await backUp(t, build, group, 'folder')))
  for (const each of [group, ...copies]) {
    await eventually(() => each.expectLevel(THIS_BUILD.level), { everyMs: 200 })
    await load.checkStored(await each.site())
  }
  await check(await group.site())
}

async function protectNames(t: TestContext, shape: Shape): Promise<void> {
  const group = await Group.start(t, V0_12, { shape, hasUsers: true })
  const run = (line: string) => group.cli.json(...line.split(' '))
  await run('topic create before')
  await group.restart(THIS_BUILD)
  await assert.rejects(run('acl grant Role:shop Queue:jobs Pub'), /cluster upgrade/)
  await run('cluster upgrade --yes')
  await run('acl grant Role:shop Queue:jobs Pub')
  await run('topic create after')
  const isProtected = async (topic: string) =>
    JSON.stringify(await run(`topic describe ${topic}`)).includes('ternmq.protected.name')
  assert.deepEqual([await isProtected('before'), await isProtected('after')], [true, false])
}

/** Such a stop leaves a mark in `abort`, and a journal that ends in the zeros of its reserve. */
async function afterInterruptedStop(t: TestContext): Promise<void> {
  const group = await Group.start(t, THIS_BUILD)
  const check = await writeSamples({ ...(await group.site()), kafkaConfigs: [BY_STORE_TIME] }, V0_12.level)
  const at = (path: string) => join(group.broker().dir, path)
  const reserveBytes = await eventually(() => statSync(at('ternmq/reserve-journal')).size)
  await group.end('kill')
  writeFileSync(at('abort'), readFileSync(at('abort'), 'utf8').replace(/^\S+/, '$&:synced'))
  const newest = readdirSync(at('ternmq/journal')).sort().at(-1)
  appendFileSync(at(`ternmq/journal/${newest}`), Buffer.alloc(reserveBytes))
  await group.start(V0_12)
  const copy = await restoreBackup(t, group, await backUp(t, V0_12, group, 'folder'))
  await copy.expectLevel(THIS_BUILD.level)
  await check(await group.site())
}

async function refuseFormat(
  t: TestContext,
  { main }: Release,
  level: number,
  use: (broker: BrokerProcess) => Promise<unknown>,
): Promise<void> {
  const broker = await BrokerProcess.start(t, { protocols: ['kafka'], settings: SETTINGS })
  await broker.restart({ main })
  await broker.restart({ main: THIS_BUILD.main })
  await use(broker)
  await broker.stop()

  const { dir } = broker
  // some first uses need `cluster upgrade`, after which only this build opens the store
  const needed = FIRST_VERSIONS[Math.max(level, formatOf(broker).levelMin)]
  const reason = new RegExp(`has format ${level}, which needs TernMQ ${needed} or newer`)
  await expectRefusal(dir, reason, () => broker.spawn({ main }))
  const backup = ['backup', testFolder(t), '--store-path-root-dir', dir]
  await expectRefusal(dir, reason, () => new ServerProcess(t, backup, { main }))
}

async function keepHashedUser(t: TestContext): Promise<void> {
  const group = await Group.start(t, THIS_BUILD, { hasUsers: true })
  const connect = async (at: Group, user = ROOT) =>
    logIn(t, `127.0.0.1:${(await at.site()).ports.kafka}`, user)
  const first = await connect(group)
  await first.ask(CreateAcls, {
    creations: [aclOf('Allow Read on Topic:a', 'root'), aclOf('Deny Write on Topic:a', 'root')],
  })
  const quota = { entity: [{ type: 'user' }], changes: [{ key: 'producer_byte_rate', value: 1000 }] }
  assert.equal((await first.ask(AlterClientQuotas, { entries: [quota] })).entries[0]?.errorCode, 0)
  for (const build of [V0_2, THIS_BUILD]) await group.restart(build)

  const root = await connect(group)
  assert.equal((await root.ask(DescribeAcls, ALL_ACLS)).resources[0]?.acls.length, 2)
  await root.ask(AlterUserScramCredentials, { upsertions: [upsertionOf('eve', 'of-eve')] })
  const copy = await restoreBackup(t, group, await backUp(t, THIS_BUILD, group, 'folder'))
  await connect(copy, { accessKey: 'eve', secretKey: 'of-eve' })
  await group.end('stop')
  const broker = group.broker()
  await expectRefusal(broker.dir, /has format 4/, () => broker.spawn(group.switchTo(V0_2, broker)))
}
