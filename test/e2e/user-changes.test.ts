import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { callOf } from '#ternmq/admin/calls/call.ts'
import { callVerb } from '#ternmq/admin/calls/call-verb.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { loadModuleTools } from '#ternmq/server/offers.ts'
import { offerNamed } from '#ternmq/server/test-kit/test-requests.ts'
import { SlowRelay } from '../browser/scene/slow-relay.ts'
import { eventually } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'
import { MUTUAL_TLS } from './mutual-tls.ts'

const SHARED = { haSecret: 'the secret of the brokers' }

const CHANGES = [
  'acl create-user shop --password first',
  'acl update-user shop --password second',
  'acl grant User:shop Topic:orders Pub',
  'acl change User:shop Topic:orders Sub',
  'acl revoke User:shop --yes --if-exists',
  'apply users.yaml',
  'acl delete-user shop --yes --if-exists',
]

async function start(t: TestContext, settings = {}) {
  const system = await TestSystem.start(t, { settings: { ...GUARDED, ...settings } })
  const cli = new TestCli(system)
  cli.credentials = ROOT
  cli.files.set(
    'users.yaml',
    "users: { till: { password: p } }\nrights: { 'User:till': { 'Topic:t': { actions: [Pub] } } }",
  )
  const expect = async (line: string, exitCode: number, text = /./): Promise<void> => {
    const run = await cli.run(...line.split(' '))
    assert.equal(run.exitCode, exitCode, `${line}: ${run.error}`)
    assert.match(run.out + run.error, text, line)
  }
  const registered = (count: number): Promise<string[]> =>
    eventually(async () => {
      const rows = await cli.json<{ address: string }[]>('broker', 'list')
      return rows.length === count && rows.map(({ address }) => address)
    })
  const stateAt = async (address: string): Promise<string> =>
    JSON.stringify([
      await cli.json('acl', 'users', '--broker', address),
      await cli.json('acl', 'list', '--broker', address),
    ]).replaceAll(address, '')
  return { cli, expect, registered, stateAt, system }
}

describe('a change of users or policies', () => {
  for (const [index, name] of ['broker-a', 'broker-a at \\S+', 'broker-b', 'NameServer \\S+'].entries())
    it(`fails if it misses ${name.replace('\\S+', 'ADDRESS')}, and is completed by a second run [sweep]`, async (t) => {
      const { cli, expect, registered, stateAt, system } = await start(t, {
        ...MUTUAL_TLS,
        tlsServerMode: 'permissive',
        tlsServerNeedClientAuth: 'optional',
      })
      // without haSecret, a slave has users of its own
      await Promise.all([system.startSlave(), system.addBroker('broker-b')])
      const all = [...(await registered(3)), system.namesrv]
      for (const line of CHANGES) {
        cli.onRequest = (_, address) => {
          if (address === all[index]) throw new ClientError('timeout', 'no response')
        }
        await expect(line, 1, new RegExp(`missed ${name} \\(no response\\)\\. It was made on broker`))
        cli.onRequest = undefined
        await expect(line, 0)
        assert.equal(new Set(await Promise.all(all.map(stateAt))).size, 1, line)
      }
    })

  it('names an expected broker, and one without a master, also in the API', async (t) => {
    const { cli, expect, registered, system } = await start(t, {
      ...MUTUAL_TLS,
      tlsServerMode: 'permissive',
      tlsServerNeedClientAuth: 'optional',
    })
    for (const line of CHANGES)
      await expect(`${line} --expect broker-a,broker-b`, 1, /broker-b is not registered/)
    await Promise.all([system.startSlave(), system.addBroker('broker-b')])
    await registered(3)
    await expect('acl create-user ann --password p --expect 3', 0)
    await system.stopBroker()
    await registered(2)
    const message = /missed broker-a \(it has no running master\)/
    await expect('acl delete-user nobody --yes --if-exists', 1, message)
    const call = callOf(offerNamed('acl update-user') ?? assert.fail(), {
      username: 'ann',
      status: 'disable',
    })
    const context = {
      client: await system.client(ROOT),
      user: 'root',
      clock: cli.clock,
      dialects: [],
      modules: loadModuleTools,
      signal: t.signal,
      reach: async () => undefined,
    }
    await assert.rejects(callVerb(call, context), { kind: 'refused', message })
  })

  it('waits for a slave that copies users, also if it replaces the secret of the caller, and fails if the slave is cut off [sweep]', async (t) => {
    const { cli, expect, stateAt, system } = await start(t, SHARED)
    const relay = new SlowRelay(system.brokerAddress.port + 1)
    t.after(() => relay.close())
    const haMasterAddress = `127.0.0.1:${await relay.listen()}`
    const slave = `127.0.0.1:${(await system.startSlave({ haMasterAddress })).port}`
    const { admin } = await system.client(ROOT)
    await eventually(
      async () => (await admin.ask(slave, { code: RequestCode.AUTH_LIST_USER })).extFields.isCopy === 'true',
    )
    for (const line of CHANGES) {
      await expect(line, 0)
      assert.equal(await stateAt(slave), await stateAt(system.namesrv), line)
    }
    await expect('acl update-user root --password next', 0)
    cli.credentials = { ...ROOT, secretKey: 'next' }
    await stateAt(slave)
    relay.close()
    await expect('acl update-user till --password other', 1, /missed broker-a at \S+ \(it has not copied/)
  })

  it('that has left out the NameServer is found by acl test, doctor and cluster problems', async (t) => {
    const { cli, expect } = await start(t)
    await expect('acl create-user shop --password p --no-with-namesrv', 0, /on broker-a\.\n/)
    await expect('acl grant User:shop Topic:orders Pub', 1, /missed NameServer \S+ \(it lacks the user/)
    const verdicts = await cli.json<{ isAllowed: boolean }[]>('acl', 'test', 'shop', 'Topic:orders', 'Pub')
    assert.deepEqual(
      verdicts.map(({ isAllowed }) => isAllowed),
      [true, false],
    )
    for (const words of [
      ['doctor', '--read-only'],
      ['cluster', 'problems'],
    ])
      assert.match(
        JSON.stringify(await cli.rows(...words)),
        /User shop is a normal user on broker-a, and missing on NameServer/,
      )
  })

  it('can be repeated at the NameServer, as scripts for older releases do', async (t) => {
    const { expect, system } = await start(t)
    for (const line of CHANGES.filter((each) => each.startsWith('acl')))
      for (const place of ['', ` --broker ${system.namesrv}`])
        await expect(line.replace(' --if-exists', '') + place, 0)
    for (const place of ['', ` --broker ${system.addressOf('rocketmq')}`]) {
      await expect(`acl create-user root --password p${place}`, 1, /exist/)
      await expect(`acl delete-user shop --yes${place}`, 1, /does not exist/)
    }
  })

  it('prunes from a NameServer only what it prunes from a master', async (t) => {
    const { expect, stateAt, system } = await start(t)
    await expect('apply users.yaml', 0)
    for (const line of [
      'create-user far --password p',
      'grant User:far Cluster:* All',
      'grant User:till Topic:far Pub',
    ])
      await expect(`acl ${line} --broker ${system.namesrv}`, 0)
    const before = await stateAt(system.namesrv)
    await expect('acl create-user old --password p', 0)
    await expect('acl grant User:till Topic:old Pub', 0)
    await expect('apply users.yaml --prune --yes', 0, /may need them: far, till\./)
    assert.equal(await stateAt(system.namesrv), before)
  })

  it('with --cluster leaves the users and routes of another cluster at the NameServer [sweep]', async (t) => {
    const { expect, registered, stateAt, system } = await start(t)
    await system.addBroker('broker-b', { brokerClusterName: 'Other' })
    await registered(2)
    const own = '--cluster DefaultCluster'
    await expect(`acl create-user ann --password p ${own}`, 0, /on broker-a, NameServer/)
    await expect(`acl delete-user ann --yes ${own}`, 0, /on broker-a, NameServer/)
    for (const user of ['shop', 'till']) {
      await expect(`acl create-user ${user} --password other --cluster Other`, 0)
      await expect(`acl grant User:${user} Topic:t Sub --cluster Other`, 0)
    }
    await expect('topic create t', 0)
    await eventually(() => expect('topic route t', 0, /broker-b/))
    const before = await stateAt(system.namesrv)
    for (const line of [...CHANGES, 'apply users.yaml --set-passwords --prune --yes']) {
      await expect(`${line} ${own}`, 0, /another cluster may need/)
      assert.equal(await stateAt(system.namesrv), before, line)
    }
    for (const accessKey of ['shop', 'till'])
      await (await system.client({ accessKey, secretKey: 'other' })).admin.route('t')
    await expect(`acl delete-user till --yes ${own} --with-namesrv`, 0, /on broker-a, NameServer/)
  })

  it('succeeds while a member of a Raft group is down [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { ...GUARDED, ...SHARED })
    const { cli } = group
    cli.credentials = ROOT
    cli.files.set('users.yaml', 'users: { till: { password: p } }')
    await group.crashLeader()
    await eventually(() => cli.json('acl', 'update-user', 'root', '--status', 'enable'))
    for (const line of CHANGES) await cli.json(...line.split(' '))
  })

  it('warns of a Deny that leaves access open, in either order', async (t) => {
    const { cli, expect } = await start(t)
    const grant = (words: string, text: RegExp) => expect(`acl grant User:shop ${words}`, 0, text)
    await expect('acl create-user shop --password p', 0)
    await grant('Topic:payroll Pub', /^Changed.*\n$/)
    await grant(
      'Topic:* All --decision Deny',
      /"Allow Pub on Topic:payroll" takes precedence over "Deny All on Topic:\*"/,
    )
    await grant('Topic:o* All', /"Allow All on Topic:o\*" takes precedence/)
    await grant('Topic:orders Sub --decision Deny', /can read messages by key or id/)
    assert.match(JSON.stringify(await cli.rows('doctor', '--read-only')), /takes precedence.*by key or id/)
    await grant('Topic:orders Sub,Get --decision Deny', /^Changed.*\n$/)
  })
})

it('the SDK warns once if its user may not send traces [sweep]', async (t) => {
  const { expect, system } = await start(t, { traceTopicEnable: 'true' })
  for (const line of [
    'topic create orders',
    'acl create-user shop --password p',
    'acl grant User:shop Topic:orders Pub',
  ])
    await expect(line, 0)
  const warnings: string[] = []
  const log = { ...SILENT_LOG, warn: (_: object, text: string) => void warnings.push(text) }
  const client = await system.client({ accessKey: 'shop', secretKey: 'p', trace: true, log })
  await untilTopic(client, 'orders')
  const producer = client.producer()
  // enough for two trace messages
  for (let count = 0; count < 200; count++) await producer.send({ topic: 'orders', body: 'm' })
  await client.close()
  assert.deepEqual(warnings, ['trace records are refused and lost: the user needs Pub on the trace topic'])
})

it('a user without rights to the cluster manages its own topics and groups [sweep]', async (t) => {
  const { cli, expect } = await start(t)
  for (const line of [
    'topic create other',
    'group create other',
    'acl create-user shop --password p',
    'acl grant User:shop Topic:shop*,Group:shop* All',
  ])
    await expect(line, 0)
  cli.credentials = { accessKey: 'shop', secretKey: 'p' }
  cli.files.set('none.yaml', 'topics: {}')
  for (const line of ['export', 'diff none.yaml', 'apply none.yaml --prune --yes'])
    await expect(line, 1, /no permission/)
  for (const noun of ['topic', 'group']) {
    const names = async () => (await cli.json<Record<string, string>[]>(noun, 'list')).map((row) => row[noun])
    await expect(`${noun} create shop`, 0)
    await eventually(async () => assert.deepEqual(await names(), ['shop']))
    await expect(`${noun} create other`, 1, /no permission/)
    await expect(`${noun} delete other --yes --if-exists`, 1, /no permission/)
    await expect(`${noun} delete shop --yes`, 0)
    await eventually(async () => assert.deepEqual(await names(), []))
  }
})
