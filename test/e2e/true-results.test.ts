import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { savedForms } from '#ternmq/base/written/test-kit/test-forms.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

async function withOrders(t: TestContext): Promise<{ system: TestSystem; cli: TestCli }> {
  const system = await TestSystem.start(t)
  const cli = new TestCli(system)
  await cli.json('topic', 'create', 'orders', '--queues', '1')
  await cli.json('group', 'create', 'billing')
  await untilTopic(await system.client(), 'orders')
  return { system, cli }
}

/** Runs a line of words, and compares its exit code and all that it prints. */
async function expect(cli: TestCli, line: string, exitCode: number, text: RegExp): Promise<void> {
  const run = await cli.run(...line.split(' '))
  assert.match(run.out + run.error, text, line)
  assert.equal(run.exitCode, exitCode, line)
}

describe('a broker that is down', () => {
  it('is CRITICAL if it is expected, or was the last one', async (t) => {
    const { system, cli } = await withOrders(t)
    const stop = await system.addBroker('broker-b')
    const check = 'check brokers --warn 100 --critical 100'
    await until(async () => (await cli.run(...check.split(' '), '--expect', '2')).exitCode === 0)
    await expect(cli, `${check} --expect broker-a --expect broker-b`, 0, /^OK: broker-a uses/)
    await stop()
    await until(async () => (await cli.json<unknown[]>('topic', 'route', 'TBW102')).length === 1)
    await expect(cli, `${check} --expect 2`, 2, /^CRITICAL: only 1 of 2 brokers are registered/)
    await expect(cli, `${check} --expect broker-a,broker-b`, 2, /^CRITICAL: broker-b is not registered/)
    await expect(cli, `${check} --broker broker-b`, 2, /^CRITICAL: There is no broker broker-b/)
    await system.stopBroker()
    await until(async () => /No broker is registered/.test((await cli.run('check', 'brokers')).out))
    await expect(cli, check, 2, /^CRITICAL: No broker is registered/)
    for (const line of ['message send orders hi', 'topic status orders', 'tail orders'])
      await expect(cli, line, 1, /^ternmq: No broker is registered at 127\.0\.0\.1:\d+\. [^\n]*\n$/)
  })

  it('does not make a topic missing while its Raft group has no leader [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    await group.topic()
    const { cli, follower } = group
    for (const member of group.members) if (member !== follower) await member.crash()
    await until(async () =>
      (await cli.run('topic', 'perm', 'orders', '6')).error.includes('no running master'),
    )
    await expect(cli, 'topic status later', 1, /no running master.* Start the members that are down[^\n]*\n$/)
  })
})

it('a name with a typing error is an error', async (t) => {
  const { cli } = await withOrders(t)
  const cases: [string, number, RegExp][] = [
    ['check dlq biling', 3, /group biling does not exist/],
    ['offset show biling orders', 1, /group biling does not exist/],
    ['offset clone biling copy orders', 1, /group biling does not exist/],
    ['offset clone billing copy orders', 1, /billing has no offsets in topic orders/],
    ['audit orders --group biling', 1, /group biling does not exist/],
    ['audit orders', 1, /cannot be checked/],
    ['dlq redrive biling --dry-run', 1, /group biling does not exist/],
    ['namesrv delete space kee', 1, /Namespace space has no key kee/],
    ['topic order orders --method delete', 1, /has no fixed queue list/],
    ['topic delete oders --yes', 1, /topic oders does not exist/],
    ['mqadmin deleteKvConfig -s space -k kee', 0, /has no key kee/],
    ['mqadmin updateTopic -t -c DefaultCluster', 2, /-t needs a value/],
    ['mqadmin sendMsgStatus -b 127.0.0.1:1', 2, /-b is the name of a broker/],
  ]
  for (const [line, exitCode, text] of cases) await expect(cli, line, exitCode, text)
})

it('a preview refuses what the reset refuses, and a reset returns the id of its undo', async (t) => {
  const { cli } = await withOrders(t)
  await cli.json('message', 'send', 'orders', 'a')
  for (const target of [
    '--queue 99 --offset 1',
    '--queue 0 --offset 9',
    '--offset 1',
    '--queue 9 --to latest',
  ])
    for (const preview of ['', ' --preview']) {
      const line = `offset reset billing orders ${target}${preview}`
      assert.notEqual((await cli.run(...line.split(' '))).exitCode, 0, line)
    }
  const [moved] = await cli.json<{ undoId: number }[]>(
    'offset',
    'reset',
    'billing',
    'orders',
    '--to',
    'latest',
  )
  const [undone] = await cli.json<{ before: number }[]>('offset', 'undo', String(moved?.undoId))
  assert.equal(undone?.before, 1)
})

it('repeated flags add up, and JSON has lists, tables and times with a zone', async (t) => {
  const { cli } = await withOrders(t)
  const flags = '--property a=1 --property b=x,y,c=3 --keys k1 --keys k2'.split(' ')
  const { id } = await cli.json<{ id: string }>('message', 'send', 'orders', 'm', ...flags)
  type Shown = Record<'keys' | 'stored' | 'storedIso', string> & {
    keyList: string[]
    storedMs: number
    propertyMap: Record<string, string>
  }
  const shown = await cli.json<Shown>('message', 'get', 'orders', id)
  const { a, b, c } = shown.propertyMap
  assert.deepEqual([a, b, c, shown.keys, shown.keyList], ['1', 'x,y', '3', 'k1 k2', ['k1', 'k2']])
  assert.equal(Date.parse(shown.storedIso), shown.storedMs)
  assert.doesNotMatch((await cli.run('message', 'get', 'orders', id)).out, /storedIso|object/)
  const copied = await cli.json<unknown[]>('message', 'print', 'orders', '--from', shown.stored)
  assert.equal(copied.length, 1)
  assert.equal((await cli.json<{ isActive: boolean }[]>('broker', 'list'))[0]?.isActive, true)
})

it('a terminal with 80 columns gets tables, and is asked before producers are stopped', async (t) => {
  const { cli } = await withOrders(t)
  await cli.json('message', 'send', 'orders', 'the body of a message', '--tag', 'paid', '--keys', 'order-1')
  await expect(cli, 'topic perm orders rw-', 0, /RW- +RW-/)
  cli.isTerminal = true
  await expect(cli, 'message print orders', 0, /^.*queue.*body.*\n.*paid +order-1 .*\nNot shown: id\./)
  await expect(cli, 'broker list', 0, /^.*broker.*address.*\n.*broker-a/)
  await expect(cli, 'namesrv wipe-write broker-a', 2, /Not confirmed/)
  assert.equal(cli.question, 'All producers will stop sending to broker-a. Continue? (y/N) ')
  cli.isTerminal = false
  await expect(cli, 'namesrv wipe-write broker-a', 0, /To undo: ternmq namesrv add-write broker-a/)
})

for (const [has, lacks] of [
  ['broker-a', 'broker-b'],
  ['broker-b', 'broker-a'],
])
  it(`a user that only ${has} has can be changed, and created on the other broker [sweep]`, async (t) => {
    const settings = {
      authenticationEnabled: 'true',
      authorizationEnabled: 'true',
      initAuthenticationUser: '{"username":"root","password":"root-secret"}',
      innerClientAuthenticationCredentials: '{"accessKey":"root","secretKey":"root-secret"}',
    }
    const system = await TestSystem.start(t, { settings })
    await system.addBroker('broker-b')
    const cli = new TestCli(system)
    cli.credentials = { accessKey: 'root', secretKey: 'root-secret' }
    await cli.json('acl', 'create-user', 'shop', '--password', 'secret', '--broker', `${has}`)
    const warned = async (words: string, warning: string, changed = has) => {
      const { error, exitCode, out } = await cli.run(...words.split(' '))
      assert.deepEqual(
        [exitCode, error.includes(warning), out.includes(`on ${changed}.`)],
        [0, true, true],
        words + error,
      )
    }
    const missed = new RegExp(`missed ${lacks} .it lacks the user.*made on ${has}`)
    await expect(cli, 'acl grant User:shop Topic:orders Pub', 1, missed)
    await expect(cli, 'acl change User:shop Topic:orders Sub', 1, missed)
    await warned('acl revoke User:shop --yes', '')
    await expect(cli, 'acl update-user shop --status disable', 1, missed)
    await cli.json('acl', 'create-user', 'late', '--password', 'secret', '--broker', `${has}`)
    await cli.json('acl', 'create-user', 'early', '--password', 'secret')
    await cli.json('acl', 'update-user', 'early', '--status', 'disable', '--broker', `${has}`)
    await expect(cli, `acl copy-users ${has} ${lacks}`, 1, /does not return the secret/)
    await expect(cli, `acl users --username early --broker ${lacks}`, 0, /enable/)
    await warned('acl delete-user late --yes', `only ${has} had this user`)
    await warned(
      'acl create-user shop --password secret',
      `${has} has this user already`,
      `${lacks}, NameServer ${system.namesrv}`,
    )
    const users = await cli.json<Record<string, string>[]>('acl', 'users', '--username', 'shop')
    assert.deepEqual(Object.fromEntries(users.map(({ broker, status }) => [broker, status])), {
      [`${has}`]: 'disable',
      [`${lacks}`]: 'enable',
    })
    await cli.json('acl', 'create-user', 'lone', '--password', 'secret', '--broker', `${has}`)
    const problems = await cli.json<Record<string, string>[]>('cluster', 'problems')
    const findings = problems.filter(({ kind }) => kind === 'userDiffers')
    assert.deepEqual(
      findings.map(({ user }) => user),
      ['early', 'lone', 'shop'],
    )
    assert.match(String(findings[0]?.finding), new RegExp(`a disabled normal user on ${has}`))
    assert.match(String(findings[1]?.finding), new RegExp(`missing on ${lacks}`))
    await expect(cli, 'acl create-user shop --password secret', 1, /already exists/)
    await expect(cli, 'acl update-user shp --status disable', 1, /does not exist/)
  })

it('acl grant names the policy that it replaces, and a user is warned about changes of itself', async (t) => {
  const system = await TestSystem.start(t, { settings: GUARDED })
  const cli = new TestCli(system)
  cli.credentials = ROOT
  const warningOf = async (line: string): Promise<string> => {
    const { error, exitCode } = await cli.run(...line.split(' '), '--with-namesrv')
    assert.equal(exitCode, 0, error)
    return error
  }
  await warningOf('acl create-user shop --password secret')
  assert.equal(await warningOf('acl grant User:shop Topic:orders Pub'), '')
  assert.equal(await warningOf('acl grant User:shop Topic:orders Sub,pub'), '')
  assert.match(await warningOf('acl grant User:shop topic:orders Get'), /replaced "Allow Sub,Pub"/)
  await warningOf('acl grant User:shop Topic:pay Get,Sub --decision Deny --source-ips 10.0.0.1')
  const before = await cli.json('acl', 'list')
  const warning = await warningOf('acl grant User:shop Topic:new,Topic:pay Pub')
  const [, undo = ''] = /replaced "Deny Get,Sub" for Topic:pay.*To undo: ternmq (.*)/.exec(warning) ?? []
  await warningOf(undo.replaceAll("'", ''))
  await warningOf('acl revoke User:shop --resource Topic:new --yes')
  assert.deepEqual(await cli.json('acl', 'list'), before)

  await warningOf('acl create-user keeper --password secret')
  await warningOf('acl grant User:keeper Cluster:* Update')
  cli.credentials = { accessKey: 'keeper', secretKey: 'secret' }
  const { host, port } = system.brokerAddress
  assert.match(
    await warningOf(`acl grant User:shop Topic:pay Pub --broker ${host}:${port}`),
    /replaced any former policy/,
  )
  cli.credentials = ROOT
  assert.equal(await warningOf('acl update-user shop --status disable'), '')
  assert.match(await warningOf('acl update-user root --type Normal'), /root is your own user/)
})

it('acl grant restores the policy of each broker if they differ', async (t) => {
  const system = await TestSystem.start(t, { settings: GUARDED })
  await system.addBroker('broker-b')
  const cli = new TestCli(system)
  cli.credentials = ROOT
  const run = (line: string) => cli.run(...line.split(' '))
  await run('acl create-user shop --password secret')
  await run('acl grant User:shop Topic:same Get')
  await run('acl grant User:shop Topic:pay Pub --broker broker-a --decision Deny')
  await run('acl grant User:shop Topic:pay Pub --broker broker-b')
  const before = await cli.json<unknown[]>('acl', 'list')
  const findings = async () =>
    (await cli.json<Record<string, string>[]>('cluster', 'problems'))
      .filter(({ user }) => user)
      .map(({ finding }) => finding)
  assert.match(String(await findings()), /^User shop has other policies on broker-a than on broker-b/)
  const { error } = await run('acl grant User:shop Topic:same,Topic:pay Sub')
  assert.deepEqual(await findings(), [])
  const undos = Array.from(error.matchAll(/To undo: ternmq (.*)/g), ([, line = '']) =>
    line.replaceAll("'", ''),
  )
  assert.deepEqual([before.length, undos.length], [4, 3])
  for (const line of undos) await run(line)
  assert.deepEqual(await cli.json('acl', 'list'), before)
})

it('a password comes from a file or a terminal, and only permissions that exist are revoked [sweep]', async (t) => {
  const settings = {
    authenticationEnabled: 'true',
    authorizationEnabled: 'true',
    initAuthenticationUser: '{"username":"root","password":"root-secret"}',
    innerClientAuthenticationCredentials: '{"accessKey":"root","secretKey":"root-secret"}',
  }
  const system = await TestSystem.start(t, { settings })
  const [cli, shop] = [new TestCli(system), new TestCli(system)]
  cli.credentials = { accessKey: 'root', secretKey: 'root-secret' }
  const canLogIn = async (secretKey: string): Promise<boolean> => {
    shop.credentials = { accessKey: 'shop', secretKey }
    return (
      (await shop.run('acl', 'users', '--broker', `127.0.0.1:${system.brokerAddress.port}`)).exitCode === 0
    )
  }
  await expect(cli, 'acl create-user shop', 2, /Missing password/)
  Object.assign(cli, { isTerminal: true, typed: 'typed' })
  await expect(cli, 'acl create-user shop --type Super', 0, /Created user shop/)
  cli.isTerminal = false
  assert.deepEqual([await canLogIn('typed'), await canLogIn('other')], [true, false])
  for (const form of savedForms('').keys()) {
    cli.files.set('-', savedForms(`süß ${form}\n`).get(form) ?? '')
    await expect(cli, 'acl update-user shop --password-file -', 0, /Changed user shop/)
    assert.ok(await canLogIn(`süß ${form}`), form)
  }
  await expect(cli, 'acl update-user shop', 2, /Nothing to change/)
  await expect(cli, 'acl grant shop Topic:x Pub', 1, /User:name or Role:name, got "shop".*\n$/)
  await cli.json('acl', 'grant', 'User:shop', 'Topic:orders', 'Pub')
  await expect(cli, 'acl revoke User:shop --resource Topic:oders --yes', 1, /no permissions for Topic:oders/)
  await expect(cli, 'acl revoke User:shp --yes', 1, /User:shp does not exist/)
  await expect(cli, 'acl revoke User:shop --resource topic:orders --yes', 0, /Removed/)
  assert.deepEqual(await cli.json('acl', 'list'), [])
})

it('an error names TERNMQ_TLS if the server requires TLS, and the NameServer if it is a broker', async (t) => {
  const plain = await TestSystem.start(t)
  const { port } = plain.brokerAddress
  await expect(new TestCli(), `-n 127.0.0.1:${port} topic list`, 1, /use the address of the NameServer/)
  const settings = {
    ...{ tlsServerCertPath: testPemPath('server.pem'), tlsServerKeyPath: testPemPath('server.key') },
    ...{ tlsServerMode: 'enforcing', tlsEnable: 'true', tlsClientTrustCertPath: testPemPath('ca.pem') },
  }
  await expect(new TestCli(await TestSystem.start(t, { settings })), 'topic list', 1, /set TERNMQ_TLS/)
  await plain.stopNamesrv()
  await expect(new TestCli(plain), 'topic list', 1, /Is a NameServer running/)
})
