import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { connect } from '#ternmq/client/index.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

interface Started {
  readonly system: TestSystem
  readonly cli: TestCli
  /** Returns the exit code and both outputs. */
  readonly said: (line: string) => Promise<string>
}

async function start(t: TestContext): Promise<Started> {
  const system = await TestSystem.start(t, { settings: { brokerName: 'a' } })
  const cli = new TestCli(system)
  const said = async (line: string): Promise<string> => {
    const { error, exitCode, out } = await cli.run(...line.split(' '))
    return `${exitCode} ${out}${error}`
  }
  await said('topic create orders --queues 1')
  await said('group create billing')
  await untilTopic(await system.client(), 'orders')
  return { system, cli, said }
}

it('group create refuses a retry policy that would have no effect', async (t) => {
  const { said } = await start(t)
  for (const [policy, cause] of [
    ['{"type":"EXPONENTIAL","initial":1000}', /there is no field initial/],
    ['{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":["1s"]}}', /customizedRetryPolicy\.next/],
  ] as const)
    assert.match(await said(`group create billing --retry-policy ${policy}`), cause)
})

it('create-many keeps what a list does not name', async (t) => {
  const { cli, said } = await start(t)
  await said('topic create orders --perm R --attributes +message.type=FIFO')
  await said('group create billing --enable false --retry-max 3')
  const before = await said('export')
  cli.files.set('t.json', '# all\n[{"topicName":"orders","readQueueNums":null,"topicSysFlag":1}]')
  cli.files.set('g.json', '[{"groupName":"billing","retryMaxTimes":4}]')
  assert.match(await said('topic create-many t.json'), /^0 /)
  assert.match(await said('group create-many g.json'), /^0 /)
  assert.equal(
    await said('export'),
    before.replace('sysFlag: 0', 'sysFlag: 1').replace('retryMax: 3', 'retryMax: 4'),
  )
})

it('export names what differs on other brokers, and doctor misses none of --expect', async (t) => {
  const { said, system } = await start(t)
  const stop = await system.addBroker('b')
  await said('topic create other --broker b')
  assert.match(await said('export'), /Only a is exported.*\n {2}b also has topics.other, lacks topics.orders/)
  assert.doesNotMatch(await said('export --broker a'), /differ/)
  assert.match(await said('doctor --read-only --expect a,b'), /yes +expected brokers/)
  assert.match(await said('doctor --expect ,'), /^2 .*--expect is empty/s)
  await stop()
  assert.match(
    await said('doctor --read-only --expect a,b'),
    /^1 .*NO +expected brokers +b is not registered/s,
  )
})

it('an ordered topic gets a fixed queue list, and a hint when it has grown', async (t) => {
  const { cli, said } = await start(t)
  cli.files.set('2.yaml', 'topics: { o: { readQueues: 2, writeQueues: 2, order: true } }')
  cli.files.set('3.yaml', 'topics: { o: { readQueues: 3, writeQueues: 3 } }')
  await said('apply 2.yaml')
  for (const line of ['apply 3.yaml', 'topic create o --queues 4'])
    assert.match(await said(line), /queue list of o is still a:2/)
  await said('topic create o --order true')
  assert.match(await said('topic order o'), /a:4/)
})

it('commands name typing errors [sweep]', async (t) => {
  const { cli, said } = await start(t)
  await said('message send orders paid')
  cli.files.set('twice.json', '[{"topicName":"d"},{"topicName":"d"}]')
  cli.files.set('comment.json', '// all\n[{"topicName": "d"}]')
  cli.files.set('-', 'body\ttag\npaid\tA\n')
  cli.files.set('m.xlsx', 'PK\u0003\u0004\u0014\0')
  cli.files.set('m.xls', Buffer.from('d0cf11e0a1b11ae10000', 'hex'))
  const cases: readonly (readonly [string, RegExp])[] = [
    ['topic create-many twice.json', /^2 .*lists d a second time/],
    ['topic create-many comment.json', /^2 .*:1:1: a comment must begin with #/],
    ['offset reset billing orders --to 2026', /^2 .*"2026" is not a time/],
    ['mqadmin resetOffsetByTime -g billing -t orders -s 30', /^2 .*is not a time/],
    ['mqadmin resetOffsetByTime -g billing -t orders -s 0', /^0 /],
    ['mqadmin resetOffsetByTime -g billing -t orders -s -1', /^0 /],
    ['mqadmin topicStatus -t orders -t other', /^2 .*-t is given twice/],
    ['cold-read unlimit billing', /^1 .*has no limit/],
    ['cold-read limit typo 100', /^0 Group typo does not exist/],
    ['cold-read unlimit typo', /^0 Removed/],
    ['check lag billing --warn 10 --critical 5', /^3 UNKNOWN: --warn must not be above --critical/],
    ['check lag billing --critical 5', /^0 OK/],
    ['message entries orders --group biling', /^1 .*group biling does not exist/],
    ['group progress billing --topic nope', /^1 .*topic nope does not exist/],
    ['message send orders -', /^0 .*use --file -/s],
    ['message send orders --file -', /^1 Sent 0 .*Add --format csv/s],
    ['message send orders --file - --format lines', /^0 Sent 2 /],
    ['message send orders --file - --format lines --from-line 3', /^0 Sent 0 /],
    ['message send orders --file - --format lines --from-line 99', /^2 .*the input has 2 lines/],
    ['message send orders --file m.xlsx', /Save it as CSV/],
    ['message send orders --file m.xls', /Save it as CSV/],
    ['message send orders paid --tag A --tag A', /^0 /],
  ]
  for (const [line, wanted] of cases) assert.match(await said(line), wanted, line)
  await assert.rejects(said('message send orders paid --tag A --tag B'), /--tag is given twice/)
})

it('a table may have commas between keys, and Ctrl+Z at its end', async (t) => {
  const { cli } = await start(t)
  cli.files.set('m.csv', 'keys,body\n"k1, k2",paid\u001a')
  await cli.json('message', 'send', 'orders', '--file', 'm.csv')
  const [found] = await cli.json<{ body: string; propertyMap: { KEYS: string } }[]>(
    'message',
    'print',
    'orders',
  )
  assert.deepEqual([found?.body, found?.propertyMap.KEYS], ['paid', 'k1 k2'])
})

it('context add keeps comments, and names the address that it replaces', async () => {
  const cli = new TestCli()
  cli.files.set('/config/contexts.yaml', '# mine\ncurrent: a\ncontexts:\n  a: h:1 # test\n  007: h:2\n')
  assert.match((await cli.run('context', 'add', '007', 'h:3')).out, /Until now it was h:2/)
  assert.equal(
    cli.files.get('/config/contexts.yaml'),
    '# mine\ncurrent: a\ncontexts:\n  a: h:1 # test\n  007: h:3\n',
  )
})

it('wrong usage of check is UNKNOWN, and a folder is no file', async (t) => {
  const { code, stdout } = await new ServerProcess(t, ['check', 'lag']).ended
  assert.deepEqual([code, stdout], [3, "UNKNOWN: missing required argument 'group'\n"])
  const words = ['message', 'send', 'orders', '--dry-run', '--file', testFolder(t)]
  assert.match((await new ServerProcess(t, words).ended).stderr, /is a folder/)
})

it('export does not replace a folder, and apply does not read one [sweep]', async (t) => {
  const { system } = await start(t)
  const dir = testFolder(t)
  for (const words of [
    ['export', '--file', dir],
    ['apply', dir],
  ])
    assert.match((await new ServerProcess(t, ['-n', system.namesrv, ...words]).ended).stderr, /is a folder/)
})

it('clients of ternmq start can send at once, also with needWaitForService [sweep]', async (t) => {
  const dir = testFolder(t)
  mkdirSync(join(dir, 'namesrv'))
  writeFileSync(join(dir, 'namesrv', 'dynamic.json'), '{"needWaitForService":"true"}')
  const { namesrv } = await freePorts()
  const ports = ['--namesrv-port', String(namesrv), '--listen-port', '0', '--http-port', '0']
  const server = new ServerProcess(t, ['start', ...ports, '--store-path-root-dir', dir])
  await until(() => (server.stdout + server.stderr).includes('NAMESRV_ADDR='))
  const client = await connect({ namesrv: `127.0.0.1:${namesrv}` })
  t.after(() => client.close())
  assert.match(
    (await new TestCli({ namesrv: `127.0.0.1:${namesrv}` }).run('namesrv', 'config')).out,
    /needWaitForService +true/,
  )
  assert.equal((await client.producer().send({ topic: 'orders', body: 'paid' })).status, 'SEND_OK')
})

it('Ctrl+C prints where to continue a file, also if it arrives twice [sweep]', async (t) => {
  const { said, system } = await start(t)
  const path = join(testFolder(t), 'm.txt')
  writeFileSync(path, 'paid\n'.repeat(1000))
  const sender = new ServerProcess(t, [
    '-n',
    system.namesrv,
    'message',
    'send',
    'orders',
    '--file',
    path,
    '--rate',
    '1',
  ])
  await until(async () => (await said('message print orders')).includes('paid'))
  sender.signal('SIGINT')
  await setImmediate()
  const { stderr, stdout } = await sender.stop('SIGINT')
  assert.match(stdout + stderr, /^Sent \d+ messages? .*add --from-line \d+/s)
})
