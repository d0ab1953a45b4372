// An import copies no messages to a target that allows more than the source.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import { UserImport } from '#ternmq/modules/rocketmq/admin/import/user-import.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { eventually } from '../harness/eventually.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'
import type { Imported } from './import-pair.ts'
import { Operator } from './operator.ts'

const REVEALING = { ...GUARDED, superUsersReadSecrets: 'true' }

/** A source with one message in `payroll`, and an empty target. */
async function start(t: TestContext, ofSource: object = REVEALING, ofTarget: object = GUARDED, login = ROOT) {
  const side = async (settings: object): Promise<[TestSystem, Operator]> => {
    const system = await TestSystem.start(t, { onDisk: 'aclEnable' in settings, settings: { ...settings } })
    return [system, Object.assign(new Operator(system), { credentials: login, sourceCredentials: login })]
  }
  const [[sourceSystem, source], [, target]] = [await side(ofSource), await side(ofTarget)]
  await source.does('topic create payroll --queues 1', 'message send payroll first')
  /** Imports, and checks the failures and the number of copied messages. @returns the warnings */
  const imports = async (failures: readonly string[], count: number, ...flags: string[]): Promise<string> => {
    const { out, error, exitCode } = await target.run('import', sourceSystem.namesrv, ...flags, '--json')
    const { state, messages, notTaken }: Imported = JSON.parse(out)
    assert.deepEqual(
      [notTaken.map(({ what, name }) => `${what} ${name}`).sort(), messages, state, exitCode],
      failures.length > 0 ? [failures, count, 'failed', 1] : [[], count, 'complete', 0],
    )
    return error
  }
  return { source, sourceSystem, target, imports }
}

describe('the rights check of an import', () => {
  it('stops before the messages until the target has withdrawn what the source has', async (t) => {
    const { source, target, imports } = await start(t)
    await source.does(
      ...['eve', 'fay', 'ian'].map((name) => `acl create-user ${name} --password ${name}-secret`),
      'acl grant User:ian Topic:payroll Sub',
      'acl grant Role:staff Topic:payroll Sub',
    )
    await target.does(
      'acl create-user team --password team-secret',
      'acl grant User:team Topic:team Sub',
      'acl update-user root --password of-the-target',
    )
    target.credentials = { ...ROOT, secretKey: 'of-the-target' }
    assert.match(await imports([], 1), /of its own.*: team\.\n.*another password.*: root\./)

    const withdrawals = [
      'acl delete-user eve --yes',
      'acl update-user fay --password new-secret',
      'acl revoke User:ian --resource Topic:payroll --yes',
      'acl revoke Role:staff --yes',
    ]
    await source.does(...withdrawals, 'message send payroll second')
    const failures = [
      'permission Role:staff Topic:payroll',
      'permission User:ian Topic:payroll',
      'user eve',
      'user fay',
    ]
    await imports(failures, 0)
    await imports(failures, 0, '--follow')
    await target.does(...withdrawals)
    await imports([], 1)
    await target.does('acl create-user eve --password her-own-secret')
    assert.match(await imports([], 0), /of its own.*: eve, team\./)
  })

  it('notices the deletion of a user that was created by hand, also during the copy [sweep]', async (t) => {
    const { source, target, imports } = await start(t, GUARDED)
    for (const cli of [source, target]) await cli.does('acl create-user eve --password eve-secret')
    assert.match(await imports([], 1), /does not return these passwords.*: eve\./)
    await source.does('message send payroll second')
    let deletion: Promise<void> | undefined
    const copy = Cluster.prototype.broker
    t.mock.method(
      Cluster.prototype,
      'broker',
      async function (this: Cluster, ...given: Parameters<typeof copy>) {
        if (given[1] === RequestCode.TERN_IMPORT_MESSAGES) {
          deletion ??= source.does('acl delete-user eve --yes')
          await deletion
        }
        return copy.apply(this, given)
      },
    )
    await imports(['user eve'], 1)
    await imports([], 0, '--skip-users')
    await target.does('acl update-user eve --status disable')
    await imports([], 0)
  })

  it('compares the password of a new user in the later passes of --follow [sweep]', async (t) => {
    const { source, target, imports } = await start(t)
    await target.does('acl create-user app --password of-the-target')
    const { run } = UserImport.prototype
    let passes = 0
    t.mock.method(
      UserImport.prototype,
      'run',
      async function (this: UserImport, pairs: Parameters<typeof run>[0]) {
        if (++passes === 1) return run.call(this, pairs)
        await source.does(
          'acl create-user app --password of-the-source',
          'acl grant User:app Topic:payroll Sub',
        )
        return run.call(this, pairs, false)
      },
    )
    await imports(['user app'], 1)
    assert.doesNotMatch((await target.run('acl', 'list')).out, /payroll/)
  })

  /** Starts `--follow` with the user `bob`, and waits for the first message. */
  async function follow(t: TestContext) {
    const { source, sourceSystem, target } = await start(t)
    await source.does('acl create-user bob --password bob-secret', 'acl grant User:bob Topic:* Sub')
    const following = target.run('import', sourceSystem.namesrv, '--follow')
    t.after(() => target.interruption.abort())
    const arrives = (topic: string): Promise<void> =>
      eventually(async () => assert.deepEqual(await target.sees(`topic status ${topic}`, 'maxOffset'), ['1']))
    await arrives('payroll')
    return { source, target, following, arrives }
  }

  it('takes the Deny of a new topic before its messages, and checks again when --follow ends [sweep]', async (t) => {
    const { source, target, following, arrives } = await follow(t)
    await source.does(
      'acl grant User:bob Topic:bonus Sub --decision Deny',
      'topic create bonus --queues 1',
      'message send bonus secret',
    )
    await arrives('bonus')
    assert.match((await target.run('acl', 'list')).out, /Topic:bonus.*Deny/)
    await source.does('acl delete-user bob --yes')
    target.interruption.abort()
    const { exitCode, out } = await following
    assert.match(out, /user bob: The source no longer has it/)
    assert.equal(exitCode, 1)
  })

  it('copies no messages of a new topic after a withdrawal during --follow [sweep]', async (t) => {
    const { source, target, following } = await follow(t)
    await source.does(
      'acl revoke User:bob --yes',
      'topic create bonus --queues 1',
      'message send bonus secret',
    )
    assert.equal((await following).exitCode, 1)
    assert.deepEqual(await target.sees('topic status bonus', 'maxOffset'), ['0'])
  })

  it("fails for RabbitMQ's permissions and MQTT rules that only the target has [sweep]", async (t) => {
    const ports = { amqpListenPort: '0', mqttListenPort: '0' }
    const { source, target, imports } = await start(t, { ...REVEALING, ...ports }, { ...GUARDED, ...ports })
    await source.does('acl create-user ann --password ann-secret')
    await imports([], 1)
    for (const cli of [source, target]) {
      cli.files.set(
        'file.yaml',
        'deviceRules: { user ann: [read a] }\nvhosts: { /: { permissions: { ann: { configure: a, write: a, read: a } } } }',
      )
      await cli.does('apply file.yaml')
    }
    await imports([], 0)
    await source.does('acl revoke User:ann --yes')
    await imports(['permission deviceRules', 'permission vhosts'], 0)
    await target.does('acl revoke User:ann --yes')
    await imports([], 0)
  })

  it('copies no messages to a target without users [sweep]', async (t) => {
    const { imports } = await start(t, GUARDED, {})
    await imports(['broker broker-a', 'user root'], 0)
    await imports([], 1, '--skip-users')
  })

  it('compares the accounts of ACL 1.0 [sweep]', async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-import-'))
    t.after(() => rmSync(dir, { recursive: true }))
    const settingsOf = (name: string, perm: string): object => {
      const plainAclFile = join(dir, name)
      const accounts = `accounts:
  - { accessKey: administrator, secretKey: admin-secret, admin: true }
  - { accessKey: billing-app, secretKey: billing-secret, defaultTopicPerm: ${perm} }
  - { accessKey: former-app, secretKey: former-secret }
`
      writeFileSync(plainAclFile, accounts)
      return {
        aclEnable: 'true',
        plainAclFile,
        innerClientAuthenticationCredentials: GUARDED.innerClientAuthenticationCredentials,
      }
    }
    const login = { accessKey: 'administrator', secretKey: 'admin-secret' }
    const { imports, sourceSystem } = await start(
      t,
      settingsOf('source.yml', 'DENY'),
      settingsOf('target.yml', 'SUB'),
      login,
    )
    await imports(['user billing-app'], 0)
    const cluster = new Cluster(await sourceSystem.client(login))
    const { address } = await cluster.firstMaster({})
    await cluster.broker(address, RequestCode.DELETE_ACL_CONFIG, { accessKey: 'former-app' })
    await imports(['user billing-app', 'user former-app'], 0)
  })
})
