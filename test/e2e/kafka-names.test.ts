import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const ROOT = { accessKey: 'root', secretKey: 'root-secret' }

async function setUp(t: TestContext) {
  const settings = {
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
  it('is refused with its alias', async (t) => {
    const cli = new TestCli(await TestSystem.start(t))
    for (const [kind, content] of [
      ['topic', 'topics: { a.b: {} }'],
      ['group', 'groups: { a.b: {} }'],
      ['topic', 'groups: { g: { unreadable: [a.b] } }'],
      ['topic', 'groups: { g: { modes: { a.b: { mode: POP } } } }'],
    ] as const) {
      cli.files.set('c.yaml', content)
      const { error } = await cli.run('apply', 'c.yaml')
      assert.match(error, new RegExp(`c.yaml:1.*Kafka's ${kind} a.b, use its alias '?a%b`), content)
    }
  })
})
