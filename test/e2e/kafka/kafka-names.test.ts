import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TestCli } from '../../harness/test-cli.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { amqpSite } from '../amqp-site.ts'

const ROOT = { accessKey: 'root', secretKey: 'root-secret' }

async function setUp(t: TestContext) {
  const settings = {
    kafkaListenPort: '0',
    authenticationEnabled: 'true',
    authorizationEnabled: 'true',
    initAuthenticationUser: '{"username":"root","password":"root-secret"}',
    innerClientAuthenticationCredentials: JSON.stringify(ROOT),
  }
  const cli = Object.assign(new TestCli(await TestSystem.start(t, { settings })), { credentials: ROOT })
  await cli.json('acl', 'create-user', 'billing', '--password', 'billing-secret')
  const listed = async (): Promise<string[]> =>
    (await cli.json<{ resource: string; decision: string }[]>('acl', 'list')).map(
      ({ decision, resource }) => `${decision} ${resource}`,
    )
  return { cli, listed }
}

describe('a queue whose name looks like an alias', () => {
  it('keeps its name in problems and their commands', async (t) => {
    const { channel: open, system } = await amqpSite(t, { kafkaListenPort: '0' })
    const [channel, cli] = [await open(), new TestCli(system)]
    await cli.json('topic', 'create', 'disk90.full')
    await channel.assertQueue('disk90%full')
    channel.sendToQueue('disk90%full', Buffer.from('x'))
    await channel.waitForConfirms()
    const { out } = await cli.run('cluster', 'problems')
    assert.match(out, /Queue disk90%full/)
    assert.doesNotMatch(out, /disk90\.full/)
  })
})

describe('a name of Kafka and its alias in permissions', () => {
  it('are one resource for the acl verbs', async (t) => {
    const { cli, listed } = await setUp(t)
    const spellings = ['Topic:orders.created', 'Topic:orders%created']
    await cli.json('acl', 'grant', 'User:billing', 'Topic:*', 'Sub')
    for (const denied of spellings) {
      await cli.json('acl', 'grant', 'User:billing', denied, 'Sub', '--decision', 'Deny')
      assert.deepEqual(await listed(), ['Allow Topic:*', `Deny ${denied}`])
      for (const asked of spellings) {
        const [row] = await cli.json<{ isAllowed: boolean }[]>('acl', 'test', 'billing', asked, 'Sub')
        assert.equal(row?.isAllowed, false, `${denied} for ${asked}`)
      }
    }
    const { error } = await cli.run('acl', 'grant', 'User:billing', 'Topic:orders.created', 'Sub')
    assert.match(error, /replaced "Deny Sub" for Topic:orders%created/)
    await cli.json('acl', 'revoke', 'User:billing', '--resource', 'Topic:orders%created', '--yes')
    assert.deepEqual(await listed(), ['Allow Topic:*'])
  })

  it('let a user who may only send use the name and the partitioner of Kafka', async (t) => {
    const { cli } = await setUp(t)
    await cli.json('topic', 'create', 'a.b', '--queues', '3')
    await cli.json('acl', 'create-user', 'shop', '--password', 'shop-secret', '--with-namesrv')
    await cli.json('acl', 'grant', 'User:shop', 'Topic:a.b', 'Pub', '--with-namesrv')
    cli.credentials = { accessKey: 'shop', secretKey: 'shop-secret' }
    assert.equal((await cli.json<{ queue: number }>('message', 'send', 'a.b', 'm', '--keys', 'c-2')).queue, 1)
    cli.credentials = ROOT
    assert.doesNotMatch((await cli.run('broker', 'audit')).out, /refused/)
  })

  it('are one resource in a cluster file, where a Deny wins', async (t) => {
    const { cli, listed } = await setUp(t)
    const apply = (entries: string) => {
      cli.files.set('c.yaml', `users: { billing: {} }\nrights: { 'User:billing': { ${entries} } }`)
      return cli.json('apply', 'c.yaml', '--prune', '--yes')
    }
    await apply("'Topic:a.b': { actions: [Sub], decision: Deny }, 'Topic:a%b': { actions: [Sub] }")
    assert.deepEqual(await listed(), ['Deny Topic:a.b'])
    await apply("'Topic:a%b': { decision: Allow }")
    assert.deepEqual(await listed(), ['Allow Topic:a.b'])
  })
})

describe('a name of Kafka in a cluster file', () => {
  it('stands for its alias', async (t) => {
    const cli = new TestCli(await TestSystem.start(t, { settings: { kafkaListenPort: '0' } }))
    const content =
      'topics: { a.b: { readQueues: 1, writeQueues: 1 } }\ngroups: { g.h: { unreadable: [a.b], modes: { a.b: { mode: POP } } } }'
    cli.files.set('c.yaml', content)
    await cli.json('apply', 'c.yaml')
    cli.files.set('aliases.yaml', content.replaceAll('.', '%'))
    for (const file of ['c.yaml', 'aliases.yaml'])
      assert.deepEqual(await cli.json('diff', file, '--prune'), [])
    const { out: exported } = await cli.run('export')
    assert.match(exported, /^ {2}a\.b:$.*^ {2}g\.h:$.*- a\.b$.*^ +a\.b:$/ms)
    cli.files.set('c.yaml', exported)
    assert.deepEqual(await cli.json('diff', 'c.yaml', '--prune'), [])
    await cli.json('topic', 'create', '%RETRY%g.h')
    assert.match((await cli.run('topic', 'list')).out, /^%RETRY%g\.h$/m)
    assert.match(JSON.stringify(await cli.json('topic', 'list')), /"topic":"%RETRY%g%h"/)
    cli.files.set('c.yaml', 'topics: { a.b: {}, a%b: {} }')
    await assert.rejects(cli.json('apply', 'c.yaml'), /c.yaml:1.* by its name and by its alias/)
  })

  it('is refused with its alias if no broker has a Kafka port', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    for (const [kind, content] of [
      ['topic', 'topics: { a.b: {} }'],
      ['group', 'groups: { a.b: {} }'],
      ['topic', 'groups: { g: { unreadable: [a.b] } }'],
      ['topic', 'groups: { g: { modes: { a.b: { mode: POP } } } }'],
    ] as const) {
      cli.files.set('c.yaml', content)
      const { error } = await cli.run('apply', 'c.yaml')
      assert.match(error, new RegExp(`their ${kind} a.b, use its alias '?a%b.*c.yaml:1`, 's'), content)
    }
  })
})
