import assert from 'node:assert/strict'
import { lstatSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { savedForms } from '#ternmq/base/written/test-kit/test-forms.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'

interface Change {
  readonly change: string
  readonly name: string
  readonly now: string
}

async function cliOf(t: TestContext): Promise<TestCli> {
  return new TestCli(await TestSystem.start(t))
}

describe('a cluster file', () => {
  it('means the same however it is saved, with names as they are written', async (t) => {
    const cli = await cliOf(t)
    const text =
      '# Größe\ntopics:\n  0123: { readQueues: 2, writeQueues: "2", order: Yes }\ngroups:\n  007:\n'
    const topic = {
      readQueues: 2,
      writeQueues: 2,
      perm: 6,
      order: true,
      filterType: 'SINGLE_TAG',
      sysFlag: 0,
      attributes: {},
    }
    for (const [form, content] of savedForms(text)) {
      cli.files.set('c.yaml', content)
      const changes = await cli.json<Change[]>('diff', 'c.yaml')
      assert.deepEqual(
        changes.map(({ name }) => name),
        ['0123', '007'],
        form,
      )
      assert.deepEqual(JSON.parse(changes[0]?.now ?? ''), topic, form)
    }
  })

  it('leaves what it does not name', async (t) => {
    const cli = await cliOf(t)
    const apply = (text: string): Promise<Change[]> => {
      cli.files.set('c.yaml', text)
      return cli.json<Change[]>('apply', 'c.yaml')
    }
    await apply(
      'topics: { constructor: { readQueues: 2, writeQueues: 2, perm: 4, attributes: { message.type: FIFO } } }\ngroups: { g: { enable: false } }',
    )
    assert.deepEqual(await apply('topics: { constructor: { writeQueues: 2 } }\ngroups: { g: {} }'), [])
    await apply('topics: { constructor: { writeQueues: 1 } }\ngroups: { g: { retryMax: 3 } }')
    const { out } = await cli.run('export')
    for (const kept of ['perm: 4', 'message.type: FIFO', 'enable: false', 'writeQueues: 1', 'retryMax: 3'])
      assert.ok(out.includes(kept), kept)
  })

  it('that was exported gives another broker the same attributes, and can remove one', async (t) => {
    const [one, other] = [await cliOf(t), await cliOf(t)]
    const attributes = '{ queue.type: SimpleCQ, message.type: DELAY }'
    one.files.set('c.yaml', `topics: { "1e3": { readQueues: 1, writeQueues: 1, attributes: ${attributes} } }`)
    await one.json('apply', 'c.yaml')
    const { out } = await one.run('export')
    other.files.set('c.yaml', out)
    await other.json('apply', 'c.yaml')
    assert.equal((await other.run('export')).out, out)
    other.files.set('c.yaml', out.replace(/.*message\.type.*\n/, ''))
    assert.equal((await other.json<Change[]>('apply', 'c.yaml')).length, 1)
    assert.deepEqual(await other.json('apply', 'c.yaml'), [])
    other.files.set('c.yaml', out.replace(/.*\.type.*\n/g, ''))
    assert.match((await other.run('apply', 'c.yaml')).error, /attributes has no value/)
    other.files.set('c.yaml', '')
    assert.match((await other.run('apply', 'c.yaml', '--prune', '--yes')).error, /c\.yaml is empty/)
  })

  it('changes nothing if it has a mistake, and names its place [sweep]', async (t) => {
    const cli = await cliOf(t)
    await cli.json('topic', 'create', 'old', '--attributes', '+queue.type=SimpleCQ')
    const queues = 'readQueues: 1, writeQueues: 1'
    const good = 'topics:\n  good: { readQueues: 1, writeQueues: 1 }\n'
    const mistakes: [string, RegExp][] = [
      ['  a b: { readQueues: 1, writeQueues: 1 }', /c\.yaml:3:3: .*"a b"/],
      ['  t: { readQueues: 1 }', /c\.yaml:3:3: topics\.t\.writeQueues is missing/],
      ['  t: { readQueue: 1 }', /c\.yaml:3:8: topics\.t\.readQueue is unknown\. Did you mean readQueues\?/],
      ['  TBW102: { readQueues: 1, writeQueues: 1 }', /c\.yaml:3:3: topics\.TBW102 is a system topic/],
      [
        `  t: { ${queues}, attributes: { mesage.type: FIFO } }`,
        /c\.yaml:3:53: attribute mesage\.type does not exist/,
      ],
      [
        `  t: { ${queues}, attributes: { message.type: fifo } }`,
        /c\.yaml:3:53: attribute message\.type must be one of/,
      ],
      ['  old: { attributes: {} }', /c\.yaml:3:10: attribute queue\.type can only be set when/],
      ['groups: { g: { attributes: { priority.factor: 200 } } }', /c\.yaml:3:30: attribute priority\.factor/],
      ['groups: { g: { unreadable: [goood] } }', /c\.yaml:3:29: .* names a topic that does not exist/],
      ['group: {}', /c\.yaml:3:1: group is unknown\. Did you mean groups\?/],
    ]
    for (const [line, message] of mistakes) {
      cli.files.set('c.yaml', good + line)
      for (const command of ['diff', 'apply']) {
        const { error, exitCode } = await cli.run(command, 'c.yaml')
        assert.match(error, message)
        assert.equal(exitCode, 2)
      }
    }
    assert.doesNotMatch((await cli.run('export')).out, /good/)
  })
})

describe('a list for create-many', () => {
  it('is read however it is saved', async (t) => {
    const cli = await cliOf(t)
    const text = '[\n\t{"topicName":"orders","readQueueNums":3,"writeQueueNums":3,"order":True}\n]\n'
    for (const [form, content] of savedForms(text)) {
      cli.files.set('t.json', content)
      assert.equal((await cli.run('topic', 'create-many', 't.json')).error, '', form)
    }
    assert.match((await cli.run('export')).out, /readQueues: 3\n.*writeQueues: 3\n.*\n.*order: true/)
  })

  it('is refused with an unknown key', async (t) => {
    const cli = await cliOf(t)
    cli.files.set('t.json', '[{"topicName":"orders","queues":4}]')
    assert.match(
      (await cli.run('topic', 'create-many', 't.json')).error,
      /t\.json:1:24: \[0\]\.queues is unknown/,
    )
    const policy = '"groupRetryPolicy":{"type":"CUSTOMIZED","customizedRetryPolicy":{"next":[1000]}}'
    cli.files.set('g.json', `[{"groupName":"007",${policy}}]`)
    assert.equal((await cli.run('group', 'create-many', 'g.json')).error, '')
    cli.files.set('g.json', '[{"groupName":"g","retryMaxTime":4}]')
    assert.match((await cli.run('group', 'create-many', 'g.json')).error, /Did you mean retryMaxTimes/)
  })
})

it('a file of contexts is read however it is saved', async (t) => {
  const system = await TestSystem.start(t)
  const cli = new TestCli()
  for (const [form, content] of savedForms(`current: 007\ncontexts:\n  007: ${system.namesrv}\n`)) {
    cli.files.set('/config/contexts.yaml', content)
    assert.equal((await cli.run('topic', 'list')).error, '', form)
  }
  cli.files.set('/config/contexts.yaml', 'contexts:\n  a: { namesrv: "a:1" }\n')
  await assert.rejects(cli.run('topic', 'list'), /contexts\.yaml:2:3: contexts\.a must be one value/)
})

it('a broker can have an @ in its name, and a host name for clients', async (t) => {
  const settings = { brokerName: 'room1@broker-a', brokerIP1: 'localhost' }
  const client = await (await TestSystem.start(t, { settings })).client()
  await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  await untilTopic(client, 'orders')
  await client.producer().send({ topic: 'orders', body: 'a' })
  const consumer = client.pop({ group: 'g', topic: 'orders', invisibleMs: 60_000 })
  const [message = assert.fail()] = await consumer.pull({ waitMs: 5000 })
  await consumer.ack(message)
  assert.equal(message.queue.brokerName, 'room1@broker-a')
})

it('the accounts of conf/acl are copied however they are saved, also through a symbolic link [sweep]', async (t) => {
  const cwd = testFolder(t)
  mkdirSync(join(cwd, 'acl'))
  for (const [form, content] of savedForms('accounts:\n- accessKey: RocketMQ\n  secretKey: 01234567\n'))
    writeFileSync(join(cwd, 'acl', `${form}.yml`), content)
  writeFileSync(join(cwd, 'real.yml'), 'accounts:\n')
  symlinkSync('real.yml', join(cwd, 'plain_acl.yml'))
  const { stdout } = await new ServerProcess(t, ['acl', 'copy-accounts', 'acl', 'plain_acl.yml'], { cwd })
    .ended
  assert.equal(stdout, 'Added RocketMQ to plain_acl.yml.\n')
  assert(lstatSync(join(cwd, 'plain_acl.yml')).isSymbolicLink())
  assert.match(readFileSync(join(cwd, 'real.yml'), 'utf8'), /secretKey: "01234567"/)
  assert.equal(statSync(join(cwd, 'real.yml')).mode & 0o077, 0)
})

it('the authorities of TERNMQ_TLS are read however they are saved [sweep]', async (t) => {
  const settings = {
    tlsServerCertPath: testPemPath('server.pem'),
    tlsServerKeyPath: testPemPath('server.key'),
  }
  const { namesrv } = await TestSystem.start(t, { settings })
  const dir = testFolder(t)
  const runs = [...savedForms(testPem('ca.pem'))].map(async ([form, content]) => {
    writeFileSync(join(dir, form), content)
    const environment = { TERNMQ_TLS: join(dir, form) }
    const { code, stderr } = await new ServerProcess(t, ['-n', namesrv, 'topic', 'list'], { environment })
      .ended
    assert.deepEqual([code, stderr], [0, ''], form)
  })
  await Promise.all(runs)
})

it("the NameServer's own keys in namesrv.conf are used, or refused with their line [sweep]", async (t) => {
  const dir = testFolder(t)
  const start = (text: string) => {
    writeFileSync(`${dir}/namesrv.conf`, `listenPort=0\n${text}`)
    return new ServerProcess(t, ['mqnamesrv', '-c', 'namesrv.conf'], { cwd: dir })
  }
  const { stderr } = await start('orderMessageEnable=maybe').ended
  assert.match(stderr, /orderMessageEnable must be true or false.*namesrv.conf:2:1/)
  const server = start('orderMessageEnable = True')
  const { namesrv } = (await server.logged('ready')) as Record<string, { port: number }>
  const { out } = await new TestCli({ namesrv: `127.0.0.1:${namesrv?.port}` }).run('namesrv', 'config')
  assert.match(out, /orderMessageEnable +true/)
  assert.doesNotMatch(server.stdout, /ignored/)
})
