import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { FIRST_VERSIONS, RELEASE } from '#ternmq/base/release.ts'
import { CreateAcls, DescribeAcls } from '#ternmq/gateways/kafka/admin/acl-api.ts'
import { AlterClientQuotas } from '#ternmq/gateways/kafka/admin/client-quotas.ts'
import { AlterUserScramCredentials } from '#ternmq/gateways/kafka/admin/scram-users.ts'
import { ALL_ACLS, aclOf, upsertionOf } from '#ternmq/gateways/kafka/test-kit/test-admin.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { logIn } from '../harness/kafka-login.ts'
import { MAIN, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { FIRST_USES, LEVELS } from './first-uses.ts'
import { listedPorts } from './kafka-state.ts'
import { oldCluster, releasesOf, SETTINGS } from './old-cluster.ts'
import { PREVIOUS, PREVIOUS_DIR } from './previous-release.ts'

export function storeTests(): void {
  for (const shape of ['single', 'master-slave', 'raft'] as const)
    it(`${shape}: opens the stores after kill -9, and the backup`, (t) => openStores(t, shape))
  it('opens a store with timers, retries, pops, transactions and users', openLedger)
  for (const shape of ['single', 'raft'] as const)
    it(`${shape}: keeps the feature level through a rollback with writes, and in backups of both releases`, (t) =>
      keepLevel(t, shape))
  for (const [feature, use] of Object.entries(FIRST_USES))
    it(`is refused by 0.2.0 after the first use of ${feature}`, (t) => refuseFormat(t, feature, use))
  it('rolls back with ACLs and quotas, but not with a hashed user, which a backup keeps', keepHashedUser)
}

async function openStores(t: TestContext, shape: 'single' | 'master-slave' | 'raft'): Promise<void> {
  const { cluster, kafka, load } = await oldCluster(t, shape)
  await load.finish()
  const restored = await restoredCopy(t, await cluster.leader(), PREVIOUS)
  await restored.start()
  // the original still runs, and must get no clients of the copy
  assert.deepEqual(await listedPorts(restored), [restored.ports.kafka])
  await load.checkStored(restored.namesrv)
  await kafka.copy().check(restored)
  assert.deepEqual(await releasesOf(restored.namesrv, [restored]), [`${RELEASE.version}/1`])

  await restored.stop()
  await Promise.all(cluster.brokers.map((broker) => broker.kill()))
  await Promise.all(cluster.brokers.map((broker) => broker.start({ main: MAIN })))
  const leader = await cluster.settled()
  await load.checkStored(cluster.namesrv)
  await kafka.check(leader)
  assert.deepEqual(await releasesOf(cluster.namesrv, [leader]), [`${RELEASE.version}/1`])
}

/** Runs the tests of the committed 0.1.0 store on one that 0.2.0 writes now. */
async function openLedger(t: TestContext): Promise<void> {
  const folder = testFolder(t)
  const node = (file: string, ...args: string[]) =>
    promisify(execFile)(process.execPath, [fileURLToPath(new URL(file, import.meta.url)), ...args], {
      env: { PATH: process.env.PATH, STORE_FIXTURE: folder },
    }).catch((error) => assert.fail(`${error.message}${error.stdout}`))
  await node('../store-format/run.js', PREVIOUS_DIR, folder)
  assert.match((await node('../e2e/store-format.test.js')).stdout, /pass [1-9]\d*\n. fail 0\n/)
}

async function keepLevel(t: TestContext, shape: 'single' | 'raft'): Promise<void> {
  const { cli, cluster, kafka, load } = await oldCluster(t, shape)
  const restartAll = async (main: string): Promise<BrokerProcess> => {
    await Promise.all(cluster.brokers.map((each) => each.stop()))
    await Promise.all(cluster.brokers.map((each) => each.start({ main })))
    return cluster.settled()
  }
  await restartAll(MAIN)
  await cli.json('cluster', 'upgrade', '--yes')
  await kafka.write(await restartAll(PREVIOUS))
  await load.progress()
  const broker = await restartAll(MAIN)
  await load.finish()
  await kafka.check(broker)
  for (const each of [broker, await restoredCopy(t, broker, PREVIOUS), await restoredCopy(t, broker, MAIN)]) {
    if (each !== broker) await each.start()
    const { namesrv } = each === broker ? cluster : each
    await load.checkStored(namesrv)
    assert.deepEqual(await releasesOf(namesrv, [each]), [`${RELEASE.version}/${RELEASE.level}`])
  }
}

async function refuseFormat(
  t: TestContext,
  feature: string,
  use: (broker: BrokerProcess) => Promise<unknown>,
): Promise<void> {
  const broker = await BrokerProcess.start(t, { protocols: ['kafka'], settings: SETTINGS })
  await broker.restart({ main: PREVIOUS })
  await broker.restart({ main: MAIN })
  await use(broker)
  await broker.stop()
  const { dir } = broker

  const files = () =>
    readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) => [
      name,
      statSync(join(dir, name)).mtimeMs,
    ])
  const level = LEVELS[feature] ?? 4
  const refusal = new RegExp(`has format ${level}, which needs TernMQ ${FIRST_VERSIONS[level]} or newer`)
  const before = files()
  const backup = new ServerProcess(t, ['backup', testFolder(t), '--store-path-root-dir', dir], {
    main: PREVIOUS,
  })
  for (const { code, stderr } of [await broker.spawn({ main: PREVIOUS }).ended, await backup.ended]) {
    assert.match(stderr, refusal)
    assert.equal(code, 1)
  }
  assert.deepEqual(files(), before)
}

async function keepHashedUser(t: TestContext): Promise<void> {
  const settings = { ...SETTINGS, authenticationEnabled: true, authorizationEnabled: true }
  const environment = { TERNMQ_INIT_AUTHENTICATION_USER: GUARDED.initAuthenticationUser }
  const broker = await BrokerProcess.start(t, { protocols: ['kafka'], settings, environment })
  const connect = ({ host, ports }: BrokerProcess, user = ROOT) => logIn(t, `${host}:${ports.kafka}`, user)
  const first = await connect(broker)
  await first.ask(CreateAcls, {
    creations: [aclOf('Allow Read on Topic:a', 'root'), aclOf('Deny Write on Topic:a', 'root')],
  })
  const quota = { entity: [{ type: 'user' }], changes: [{ key: 'producer_byte_rate', value: 1000 }] }
  assert.equal((await first.ask(AlterClientQuotas, { entries: [quota] })).entries[0]?.errorCode, 0)
  for (const main of [PREVIOUS, MAIN]) await broker.restart({ main })

  const root = await connect(broker)
  assert.equal((await root.ask(DescribeAcls, ALL_ACLS)).resources[0]?.acls.length, 2)
  await root.ask(AlterUserScramCredentials, { upsertions: [upsertionOf('eve', 'of-eve')] })
  const copy = await restoredCopy(t, broker, MAIN)
  await copy.start({ settings })
  await connect(copy, { accessKey: 'eve', secretKey: 'of-eve' })
  await broker.stop()
  assert.match((await broker.spawn({ main: PREVIOUS }).ended).stderr, /has format 4/)
}

/** Backs up a running broker with one program. Restores it with this build. */
async function restoredCopy(
  t: TestContext,
  source: BrokerProcess,
  backupMain: string,
): Promise<BrokerProcess> {
  const backups = testFolder(t)
  const copy = await BrokerProcess.create(t, { protocols: ['kafka'], settings: SETTINGS })
  for (const [command, { dir }, main] of [
    ['backup', source, backupMain],
    ['restore', copy, MAIN],
  ] as const) {
    const { code, stderr } = await new ServerProcess(t, [command, backups, '--store-path-root-dir', dir], {
      main,
    }).ended
    assert.equal(code, 0, stderr)
  }
  return copy
}
