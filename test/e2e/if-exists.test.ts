import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import type { VerbContext } from '#ternmq/admin/verb.ts'
import { ClientError } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { verbs } from '#ternmq/server/offers.ts'
import { type CliRun, TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

/** Each deletion, with the command that creates what it deletes. */
const deletions: Readonly<Record<string, string>> = {
  'topic delete orders --yes': 'topic create orders',
  'topic order orders --method delete': 'topic order orders --method put --value broker-a:4',
  'group delete billing --yes': 'group create billing',
  'namesrv delete space key': 'namesrv put space key value',
  'acl delete-user gone --yes': 'acl create-user gone --password long-enough',
  'acl revoke User:shop --yes': 'acl grant User:shop Topic:orders Pub',
  'cold-read unlimit billing': 'cold-read limit billing 1000000',
  'context remove other': 'context add other 127.0.0.1:1',
}

function run(cli: TestCli, words: string): Promise<CliRun> {
  return cli.run(...words.split(' '))
}

async function succeeds(cli: TestCli, words: string): Promise<string> {
  const { error, exitCode, out } = await run(cli, words)
  assert.equal(exitCode, 0, `${words}: ${error}`)
  return out
}

async function fails(cli: TestCli, words: string, reason: RegExp): Promise<void> {
  const { error, exitCode, out } = await run(cli, words)
  assert.deepEqual([exitCode, out], [1, ''], words)
  assert.match(error, reason, words)
}

describe('--if-exists', () => {
  it('is an option of every command that deletes something by its name', () => {
    const published = readFileSync(
      new URL('test/public/commands.txt', import.meta.resolve('ternmq/package.json')),
      'utf8',
    )
    const byName = [
      ...published.matchAll(/^ternmq (?!mqadmin)([\w -]*\b(?:delete|remove|drop)[\w-]*): command/gm),
    ]
    const byHelp = verbs.filter(
      ({ about, positional }) => /^(delete|remove|drop)/.test(about) && positional.length > 0,
    )
    const names = [...byName.map(([, words]) => words), ...byHelp.map(({ name, noun }) => `${noun} ${name}`)]
    assert.ok(names.includes('context remove') && names.includes('acl revoke'))
    assert.deepEqual(
      names.filter((words) => !published.includes(`ternmq ${words} --if-exists?`)),
      [],
    )
  })

  it('deletes what exists, and succeeds where the command fails without it [sweep]', async (t) => {
    const cli = new TestCli(await TestSystem.start(t, { settings: GUARDED }))
    cli.credentials = ROOT
    await succeeds(cli, 'acl create-user shop --password long-enough')
    for (const [deletion, creation] of Object.entries(deletions)) {
      await succeeds(cli, creation)
      assert.match(await succeeds(cli, `${deletion} --if-exists`), /^(Deleted|Removed) /)
      assert.match(await succeeds(cli, `${deletion} --if-exists`), /^Nothing to delete: /)
      await assert.rejects(succeeds(cli, deletion), /does not exist|has no |no context/i)
    }
    const ofMissingUser = await cli.json('acl', 'revoke', 'User:gone', '--yes', '--if-exists')
    assert.deepEqual(ofMissingUser, { done: 'Nothing to delete: User:gone does not exist.', isMissing: true })

    await fails(cli, 'topic delete orders --broker other --yes --if-exists', /There is no broker other/)
    cli.credentials = { accessKey: 'shop', secretKey: 'long-enough' }
    for (const words of ['topic delete orders', 'group delete billing', 'acl delete-user gone'])
      await fails(cli, `${words} --yes --if-exists`, /permission/i)
  })

  it('fails if a broker that may have the name cannot be asked', async (t) => {
    const system = await TestSystem.start(t, { settings: { brokerName: 'broker-a' } })
    const { host, port } = system.brokerAddress
    await system.startSlave()
    await system.addBroker('broker-b')
    await system.stopBroker()
    const cli = new TestCli(system)
    for (const words of [
      'topic delete orders --yes',
      'group delete billing --yes',
      'cold-read unlimit billing',
    ]) {
      await fails(cli, `${words} --if-exists`, /broker-a has no running master/)
      await fails(cli, `${words} --if-exists --broker ${host}:${port}`, /connect/)
      await succeeds(cli, `${words} --if-exists --broker broker-b`)
    }
  })

  it("distinguishes the refusals of RocketMQ's controller and broker container", async () => {
    const refused = (name: string, refusal: ClientError): Promise<unknown> | undefined => {
      const broker = async (_: string, code: number): Promise<unknown> =>
        code === RequestCode.CONTROLLER_GET_METADATA_INFO ? { extFields: {} } : Promise.reject(refusal)
      const context = { cluster: { broker }, clock: { nowMs: () => 0 } } as unknown as VerbContext
      const input = { controller: 'controller:9878', identity: 'c:b:0', ifExists: true }
      return verbs.find((verb) => verb.name === name)?.run(context, input)
    }
    const alive = new ClientError('refused', 'Broker [b,  1] is still alive, clean up failure')
    for (const [name, missing] of [
      ['forget', new ClientError('refused', 'Broker b is not existed,clean broker data failure.')],
      [
        'remove-broker',
        new ClientError('refused', 'Broker not exist', { responseCode: ResponseCode.BROKER_NOT_EXIST }),
      ],
    ] as const) {
      assert.match(JSON.stringify(await refused(name, missing)), /"isMissing":true/)
      await assert.rejects(async () => refused(name, alive), alive)
    }
  })
})

it('acl revoke --with-namesrv removes a permission that only the NameServer still has [sweep]', async (t) => {
  const system = await TestSystem.start(t, { settings: GUARDED })
  const cli = new TestCli(system)
  cli.credentials = ROOT
  await succeeds(cli, 'acl create-user shop --password long-enough --with-namesrv')
  await succeeds(cli, 'acl grant User:shop Topic:orders Pub --with-namesrv')
  await cli.json('acl', 'revoke', 'User:shop', '--yes', '--no-with-namesrv')
  const revoke = 'acl revoke User:shop --yes --with-namesrv --if-exists'
  assert.match(await succeeds(cli, revoke), /Removed permissions of User:shop on NameServer/)
  assert.deepEqual(await cli.json('acl', 'list', '--broker', system.namesrv), [])
  assert.match(await succeeds(cli, revoke), /Nothing to delete/)
})
