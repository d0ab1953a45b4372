// This build plays older and newer releases here. test/upgrade runs the real TernMQ 0.2.0.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE, RELEASE_0_2 } from '#ternmq/base/release.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { FIRST_LEVEL } from '#ternmq/protocol/model/group-features.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { groupOf } from '../harness/broker-group.ts'
import { eventually, until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

const BATCHES = { name: 'batches', level: RELEASE.level }
const NEXT = { ...RELEASE, version: '9.0.0', features: [...RELEASE.features, BATCHES.name] }
const UPGRADED = { ...FIRST_LEVEL, level: RELEASE.level, levelMin: RELEASE.level }

function brokerOf({ system }: { system: System | undefined }) {
  return system?.broker ?? assert.fail('the broker does not run')
}

function featuresOf(replica: { system: System | undefined }) {
  return brokerOf(replica).store.features
}

/** Changes a table that no other broker has. */
function changeUnknownTable(master: { system: System | undefined }) {
  const { table } = brokerOf(master).policies
  Object.assign(table, { journalKind: '?', fileName: 'bindings.json', isUnused: false })
  table.onChange('{"key":"a"}')
}

async function pair(t: TestContext, masterRelease = RELEASE, slaveRelease = RELEASE) {
  const test = await TestSystem.start(t)
  await test.stopBroker()
  const [master, slave] = await groupOf(t, test, 2)
  assert.ok(master && slave)
  master.release = masterRelease
  slave.release = slaveRelease
  await master.start()
  await slave.start()
  const copying = () => until(() => slave.status?.self.isInSync === true)
  await copying()
  return { test, master, slave, copying, cli: new TestCli(test) }
}

describe('the release', () => {
  it('has the version of package.json, and a section in the changelog', () => {
    const read = (name: string) =>
      readFileSync(new URL(name, import.meta.resolve('ternmq/package.json')), 'utf8')
    assert.equal(JSON.parse(read('package.json')).version, RELEASE.version)
    assert.equal(/^## \[(.*?)\]/m.exec(read('CHANGELOG.md'))?.[1], RELEASE.version)
  })
})

describe('the feature level of a master and its slave', { concurrency: 2 }, () => {
  it('is the newest in a new group [sweep]', async (t) => {
    const { cli, slave } = await pair(t, RELEASE, NEXT)
    const rows = await cli.json<Record<string, unknown>[]>('broker', 'replication')
    assert.deepEqual(
      rows.map(({ featureLevel, features, version }) => ({ version, level: featureLevel, features })),
      [RELEASE, NEXT],
    )
    await cli.json('cluster', 'upgrade', '--yes')
    assert.deepEqual(featuresOf(slave).state, UPGRADED)
    assert.match((await cli.run('cluster', 'upgrade', '--yes')).out, /nothing to upgrade/)
  })

  it('is blocked, already in the dry run, for a user who may only read [sweep]', async (t) => {
    const cli = new TestCli(await TestSystem.start(t, { settings: GUARDED }))
    cli.credentials = ROOT
    await cli.json('acl', 'create-user', 'ann', '--password', 'of-ann', '--with-namesrv')
    await cli.json('acl', 'grant', 'User:ann', 'Cluster:*', 'Get,List', '--with-namesrv')
    cli.credentials = { accessKey: 'ann', secretKey: 'of-ann' }
    assert.match((await cli.run('cluster', 'upgrade', '--dry-run')).out, /blocked.*permission/is)
  })

  it('rises only by the command, when all replicas support it [sweep]', async (t) => {
    const { cli, copying, master, slave, test } = await pair(t, RELEASE, RELEASE_0_2)
    const blocked = await cli.run('cluster', 'upgrade', '--yes')
    assert.match(blocked.out, /slave .* runs TernMQ 0\.2\.0/)
    assert.equal(blocked.exitCode, 1)
    const { admin } = await test.client()
    const extFields = { level: String(RELEASE.level), ignoresAbsent: 'true', isDryRun: 'false' }
    const raise = { code: RequestCode.TERN_RAISE_FEATURE_LEVEL, extFields }
    await assert.rejects(admin.ask(master.address, raise), /runs TernMQ 0\.2\.0/)

    await slave.stop()
    slave.release = RELEASE
    await slave.start()
    await copying()
    await assert.rejects(admin.ask(slave.address, raise), /master/)
    assert.match((await cli.run('cluster', 'upgrade', '--dry-run')).out, /ready.*ends the way back/s)
    assert.match((await cli.run('cluster', 'upgrade')).error, /--yes/)
    assert.deepEqual([featuresOf(master).state, featuresOf(slave).state], [FIRST_LEVEL, FIRST_LEVEL])
    assert.match((await cli.run('cluster', 'upgrade', '--yes')).out, /upgraded/)
    assert.deepEqual([featuresOf(master).state, featuresOf(slave).state], [UPGRADED, UPGRADED])
  })

  it('waits for a slave that has been down since before the master started [sweep]', async (t) => {
    const { cli, master, slave } = await pair(t, RELEASE_0_2, RELEASE_0_2)
    await slave.stop()
    await master.stop()
    master.release = RELEASE
    await master.start()
    assert.match(
      (await cli.run('cluster', 'upgrade', '--yes')).out,
      new RegExp(`${slave.address} cannot be checked`),
    )
    assert.equal((await cli.run('cluster', 'upgrade', '--yes', '--ignore-absent')).exitCode, 0)
    await slave.start()
    await eventually(() => assert.match(slave.status?.self.problem ?? '', /does not support feature level/))
    assert.match((await cli.run('cluster', 'upgrade', '--yes')).out, /blocked/)
  })

  it('is unfinished if the request fails, and complete after a repetition', async (t) => {
    const { cli } = await pair(t)
    cli.onRequest = ({ extFields }) => assert.notEqual(extFields?.isDryRun, 'false')
    const { exitCode, out } = await cli.run('cluster', 'upgrade', '--yes')
    assert.match(out, /unfinished.*safe to repeat/s)
    assert.equal(exitCode, 1)
    cli.onRequest = undefined
    assert.match((await cli.run('cluster', 'upgrade', '--yes')).out, / upgraded\n/)
  })

  it('is blocked by 0.1.0, which has no replication', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.TERN_GET_REPLICATION) throw new ClientError('notSupported', 'unknown request')
    }
    assert.match((await cli.run('cluster', 'upgrade', '--yes')).out, /blocked.*runs TernMQ 0\.1\.0/s)
  })

  it('is inherited by a new slave, which remembers its master after a takeover [sweep]', async (t) => {
    const { cli, master, slave } = await pair(t, RELEASE_0_2)
    assert.deepEqual(featuresOf(slave).state, FIRST_LEVEL)
    await master.stop()
    await cli.json('broker', 'promote', slave.address, '--force')
    assert.match(
      (await cli.run('cluster', 'upgrade', '--dry-run')).out,
      new RegExp(`${master.address} cannot be checked`),
    )
  })

  it('waits for an absent slave of the former master after a takeover [sweep]', async (t) => {
    const { cli, master, slave, test } = await pair(t)
    const sibling = (await groupOf(t, test, 3))[2] ?? assert.fail()
    await sibling.start()
    await until(() => sibling.status?.self.isInSync === true)
    await sibling.stop()
    await master.stop()
    await cli.json('broker', 'promote', slave.address, '--force')
    assert.match(
      (await cli.run('cluster', 'upgrade', '--yes')).out,
      new RegExp(`${sibling.address} cannot be checked`),
    )
  })

  it('raises the format of the slave at the first use', async (t) => {
    const { master, slave } = await pair(t, NEXT, NEXT)
    featuresOf(master).use(BATCHES)
    await eventually(() => assert.deepEqual(featuresOf(slave).state, featuresOf(master).state))
    assert.equal(featuresOf(slave).state.format, BATCHES.level)
  })

  for (const [what, change, problem] of [
    [
      'a feature',
      (master: { system: System | undefined }) => featuresOf(master).use(BATCHES),
      /not support batches/,
    ],
    ['a table', changeUnknownTable, /does not know the table/],
  ] as const)
    it(`keeps later messages from a slave that lacks ${what} [sweep]`, async (t) => {
      const { master, slave, test } = await pair(t, NEXT)
      change(master)
      await (await test.client()).producer().send({ topic: 'orders', body: 'later' })
      await eventually(() => assert.match(slave.status?.self.problem ?? '', problem))
      assert.equal(brokerOf(slave).store.log.end, 0)
    })
})

describe('the feature level of a Raft group', () => {
  it('is that of the oldest founder, is inherited, and rises when all members run', async (t) => {
    const group = await RaftGroup.create(t)
    const states = () => group.members.map((member) => featuresOf(member).state)
    group.member(2).release = RELEASE_0_2
    await group.startAll()
    await eventually(() => assert.deepEqual(states(), [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL]))
    assert.match((await group.cli.run('cluster', 'upgrade', '--yes')).out, /member n2 runs TernMQ 0\.2\.0/)
    await group.member(2).stop()
    await group.settled()
    assert.match(
      (await group.cli.run('cluster', 'upgrade', '--yes', '--ignore-absent')).out,
      /member n2 cannot be checked/,
    )

    await group.prepare(2)
    await group.startAll()
    assert.deepEqual(states(), [FIRST_LEVEL, FIRST_LEVEL, FIRST_LEVEL])
    await group.cli.json('cluster', 'upgrade', '--yes')
    assert.deepEqual(states(), [UPGRADED, UPGRADED, UPGRADED])
    assert.match((await group.cli.run('cluster', 'upgrade', '--yes')).out, /nothing to upgrade/)
    await group.crashLeader()
    await group.prepare(3)
    await group.startAll()
    assert.deepEqual(states(), [UPGRADED, UPGRADED, UPGRADED, UPGRADED])
  })

  it('raises the format of followers before they confirm, and excludes a member without the feature [sweep]', async (t) => {
    const group = await RaftGroup.create(t)
    const [leader, follower, older] = [group.member(0), group.member(1), group.member(2)]
    leader.release = NEXT
    follower.release = NEXT
    await group.startAll()
    const producer = (await group.topic()).producer()
    featuresOf(leader).use(BATCHES)
    await producer.send({ topic: 'orders', body: 'in the new form' })
    assert.equal(featuresOf(follower).state.format, BATCHES.level)
    await eventually(() => assert.match(group.status?.members[2]?.problem ?? '', /does not support batches/))
    assert.equal(brokerOf(older).store.log.end, 0)

    await older.stop()
    older.release = NEXT
    await older.start()
    await group.expectTexts(['in the new form'])
    assert.deepEqual(featuresOf(older).state.used, [BATCHES.name])
    for (const text of group.members.flatMap(({ errors }) => errors.splice(0)))
      assert.match(text, /n2 is too old/)
  })

  it('does not commit a change of a table that the followers do not know [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    await group.topic()
    const leader = await group.settled()
    const { followers } = group
    let isCommitted = false
    changeUnknownTable(leader)
    void brokerOf(leader)
      .replication?.committed?.()
      .then(() => {
        isCommitted = true
      })
    await until(() => followers.every(({ errors }) => errors.length > 0))
    await leader.crash()
    await group.settled()
    assert.equal(isCommitted, false)
    for (const text of followers.flatMap(({ errors }) => errors.splice(0)))
      assert.match(text, /does not know the table "\?"/)
  })
})
