import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { connectAs } from '#ternmq/client/connect.ts'
import { deviceCalls } from '#ternmq/modules/mqtt/admin/calls.ts'
import { deviceHashOf } from '#ternmq/modules/mqtt/model/devices/device-hash.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { eventually } from '../../harness/eventually.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'
import { Operator } from '../operator.ts'

const HASH = deviceHashOf('secret', new SeededRandom(1))

describe('the commands for devices', () => {
  it('import and edit users and rules, which slaves copy and a restart keeps', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new Operator(system)
    cli.files.set('passwd', `ann:${HASH}\nbob:plain`).set('acl', 'user ann\ntopic read a/#').set('bad', 'x')
    await cli.fails('device add-rule deny old --all', /--enforce/)
    await cli.fails('device add-rule deny old', /exactly one/)
    await cli.does('device add-rule deny old --all --enforce', 'device set-password eve --password secret')
    await cli.fails('device import --password-file passwd --acl-file bad', /bad:1/)
    await cli.fails('device import --password-file passwd --prune', /Nothing was changed/)
    assert.deepEqual(await cli.sees('device users', 'username'), ['eve'])
    await cli.fails('device import --password-file passwd --acl-file acl', /passwd:2.*1 line could not/s)
    await cli.does('device add-rule write a/%c --all', 'device add-rule deny a/c --username ann')
    await system.stopBroker()
    await system.startBroker()
    assert.deepEqual(await cli.sees('device users', 'username', 'rules'), ['ann 2', 'eve 0'])
    const decide = () => cli.sees('device test a/c --username ann --client-id c', 'isAllowed', 'reason')
    assert.deepEqual(await decide(), ['false deny a/c', 'false deny a/c'])
    await cli.does('device delete-rule deny a/c --username ann')
    assert.deepEqual(await decide(), ['true read a/#', 'true write a/%c'])
    assert.deepEqual(await cli.sees('device rules', 'clients', 'filter'), ['all a/%c', 'user ann a/#'])
    cli.files.set('passwd', `ann:${HASH}`)
    assert.deepEqual(await cli.sees('device import --password-file passwd --prune', 'changed', 'deleted'), [
      '0 1',
    ])
    const { passwords } = (await system.startSlave()).broker.feature(mqttModel).devices
    await eventually(() => passwords.get('ann') === HASH)
    await cli.does('device delete-user ann --yes')
    await eventually(() => passwords.get('ann') === undefined)
  })

  it('need permissions for the cluster, and write the audit log', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const cli = new Operator(system)
    cli.credentials = ROOT
    await cli.does(
      'acl create-user shop --password shop-secret',
      'device set-password ann --password hunter2',
    )
    await cli.does('device add-rule read a --username ann --enforce')
    const log = await cli.sees('broker audit', 'subject', 'details')
    for (const entry of ['User:ann password=***', 'User:ann clients=user access=read filter=a'])
      assert(log.includes(entry), log.join('\n'))
    const { admin } = await system.client({ accessKey: 'shop', secretKey: 'shop-secret' })
    const names = `TERN_ADD_DEVICE_RULE TERN_DELETE_DEVICE_RULE TERN_DELETE_DEVICE_USER TERN_IMPORT_DEVICES
      TERN_LIST_DEVICE_RULES TERN_LIST_DEVICE_USERS TERN_SET_DEVICE_PASSWORD TERN_TEST_DEVICE`.split(/\s+/)
    assert.deepEqual(Object.keys(deviceCalls).sort(), names)
    for (const name of names as (keyof typeof deviceCalls)[]) {
      const response = admin.ask(`127.0.0.1:${system.brokerAddress.port}`, { code: deviceCalls[name].code })
      await assert.rejects(response, { code: 'noPermission' }, name)
    }
  })

  it('test the permissions for named and mapped topics too', async (t) => {
    const settings = { ...GUARDED, mqttListenPort: '0', mqttTopicMappings: '+/up=dev' }
    const cli = new Operator(await TestSystem.start(t, { settings }))
    cli.credentials = ROOT
    const decide = async (name: string) =>
      (await cli.sees(`device test ${name} --username old`, 'isAllowed', 'reason')).join()
    await cli.does('device set-password old --password secret')
    assert.match(await decide('dev/old'), /^true.*,true/)
    await cli.does('topic create dev')
    assert.match(
      await decide('dev/old'),
      /^true.*without the topic dev.*Sub.*,true.*without the topic dev.*Pub/,
    )
    await cli.does('topic create dev --config ternmq.protected.name=true')
    assert.match(await decide('dev/old'), /^false needs Sub.*,false needs Pub for Topic:dev.*mqttTopicUser/)
    assert.match(await decide('old/up'), /^true.*,false needs Pub for Topic:dev/)
  })

  it('work only on the machine of a broker without authentication', async (t) => {
    const system = await TestSystem.start(t)
    // the address is only stated; nothing connects to it
    const visitor = await connectAs({ via: 'dashboard', address: '192.0.2.7' }, { namesrv: system.namesrv })
    system.clients.push(visitor)
    const request = {
      code: deviceCalls.TERN_SET_DEVICE_PASSWORD.code,
      extFields: { username: 'a', password: 'b' },
    }
    await assert.rejects(
      visitor.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request),
      /on the machine/,
    )
  })
})
