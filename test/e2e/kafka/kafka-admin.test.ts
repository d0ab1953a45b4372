import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CreateAcls, DeleteAcls, DescribeAcls } from '#ternmq/modules/kafka/gateway/admin/acl-api.ts'
import { AlterClientQuotas } from '#ternmq/modules/kafka/gateway/admin/client-quotas.ts'
import { AlterUserScramCredentials } from '#ternmq/modules/kafka/gateway/admin/scram-users.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { ALL_ACLS, aclOf, upsertionOf } from '#ternmq/modules/kafka/test-kit/test-admin.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { groupOf } from '../../harness/broker-group.ts'
import { eventually } from '../../harness/eventually.ts'
import { logIn } from '../../harness/kafka-login.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'

const SETTINGS = { ...GUARDED, kafkaListenPort: '0', haSecret: 'a secret of all replicas' }
const EVE = { accessKey: 'eve', secretKey: 'of-eve' }
const QUOTA = {
  entries: [
    { entity: [{ type: 'user', name: 'eve' }], changes: [{ key: 'producer_byte_rate', value: 1000 }] },
  ],
}

const addressOf = ({ system }: { system: System | undefined }): string =>
  system?.listeners?.port('kafka').address ?? ''

/** Creates `eve` with an ACL and a quota, as soon as the broker knows its leader. */
function createEve(t: TestContext, address: string) {
  return eventually(async () => {
    const root = await logIn(t, address, ROOT)
    const results = [
      ...(await root.ask(AlterUserScramCredentials, { upsertions: [upsertionOf('eve', 'of-eve', 512)] }))
        .results,
      ...(
        await root.ask(CreateAcls, { creations: [aclOf('Allow Describe on Cluster:kafka-cluster', 'eve')] })
      ).results,
      ...(await root.ask(AlterClientQuotas, QUOTA)).entries,
    ]
    assert.deepEqual(
      results.map(({ errorMessage }) => errorMessage),
      [null, null, null],
    )
  })
}

function expectEve(t: TestContext, replica: { system: System | undefined }) {
  return eventually(async () => {
    const eve = await logIn(t, addressOf(replica), EVE)
    assert.equal((await eve.ask(DescribeAcls, ALL_ACLS)).resources.length, 1)
    assert.ok(replica.system?.broker?.quotas.has('send'))
    assert.deepEqual(replica.system?.broker?.store.features.state.used, ['hashed-users'])
  })
}

describe("users, ACLs and quotas from Kafka's admin calls", () => {
  it('pass a follower, and survive the crash of the leader', async (t) => {
    const group = await RaftGroup.start(t, 3, SETTINGS)
    await createEve(t, addressOf(group.follower))
    await expectEve(t, await group.crashLeader())
  })

  it('pass a slave, which has them after a restart without its master [sweep]', async (t) => {
    const test = await TestSystem.start(t, { settings: SETTINGS })
    await test.stopBroker()
    const [master, slave] = await groupOf(t, test, 2)
    assert.ok(master && slave)
    for (const broker of [master, slave]) await broker.start(SETTINGS)
    await eventually(() => slave.status?.self.isInSync === true)
    await createEve(t, addressOf(slave))
    await expectEve(t, slave)
    for (const broker of [slave, master]) await broker.stop()
    await slave.start(SETTINGS)
    await expectEve(t, slave)
  })

  it('give no access without SASL, until the user gets a password', async (t) => {
    const test = await TestSystem.start(t, { settings: { ...SETTINGS, superUsersReadSecrets: 'true' } })
    const [kafka, broker] = [test.addressOf('kafka'), `127.0.0.1:${test.brokerAddress.port}`]
    await createEve(t, kafka)
    const { admin } = await test.client(ROOT)
    const extFields = { username: 'eve' }
    const { body } = await admin.ask(broker, { code: RequestCode.AUTH_GET_USER, extFields })
    assert.deepEqual(JSON.parse(body.toString()), {
      ...extFields,
      isHashed: true,
      userStatus: 'enable',
      userType: 'Normal',
    })
    const cli = new TestCli(test)
    cli.credentials = ROOT
    const audit = JSON.stringify(await cli.json('broker', 'audit'))
    for (const text of ['+SCRAM-SHA-512', 'Allow Describe on Cluster', 'producer_byte_rate=1000'])
      assert.ok(audit.includes(text), text)

    // the NameServer gets its own `eve`, so that the client reaches the broker
    const password = Buffer.from('{"password":"of-eve"}')
    await admin.ask(test.namesrv, { code: RequestCode.AUTH_CREATE_USER, extFields, body: password })
    const signed = await test.client(EVE)
    const list = () => signed.admin.ask(broker, { code: RequestCode.AUTH_LIST_ACL })
    await assert.rejects(list(), /signature|secret/i)
    await assert.rejects(logIn(t, kafka, { ...EVE, secretKey: 'guess' }), /password is wrong/)
    const eve = await logIn(t, kafka, EVE)
    await admin.ask(broker, { code: RequestCode.AUTH_UPDATE_USER, extFields, body: password })
    await list()
    await assert.rejects(eve.ask(Metadata, {}), /closed/)
  })

  it('reach other brokers and NameServers, or name the one that was missed', async (t) => {
    const test = await TestSystem.start(t, { settings: SETTINGS })
    await test.addBroker('second')
    const cli = new TestCli(test)
    cli.credentials = ROOT
    await cli.json('acl', 'create-user', 'ann', '--password', 'of-ann', '--with-namesrv')
    const root = await logIn(t, test.addressOf('kafka'), ROOT)
    const { admin } = await test.client(ROOT)
    const counts = async () => [
      (await cli.rows('acl', 'list', '--broker', 'second')).length,
      (await admin.ask(test.namesrv, { code: RequestCode.AUTH_LIST_ACL })).body.toString().split('Topic:a')
        .length - 1,
    ]
    const creations = [aclOf('Allow Read on Topic:a'), aclOf('Deny Write on Topic:a')]
    const create = async () => (await root.ask(CreateAcls, { creations })).results[0]?.errorMessage
    assert.deepEqual([await create(), await counts()], [null, [2, 2]])
    await root.ask(DeleteAcls, { filters: [ALL_ACLS] })
    assert.deepEqual(await counts(), [0, 0])
    await create()
    await cli.json('acl', 'revoke', 'User:ann', '--resource', 'Topic:a', '--with-namesrv', '--yes')
    assert.deepEqual(await counts(), [0, 0])
    await test.addBroker('third')
    assert.match((await create()) ?? '', /has missed third at .*Repeat the change/)
    assert.deepEqual(await counts(), [2, 2])
  })
})
