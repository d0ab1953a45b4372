import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AccessDenied } from '../../../../access/caller.ts'
import { testAccess } from '../../../../access/test-kit/test-access.ts'
import { testHostAccounts, testUsers } from '../../../../access/test-kit/test-users.ts'
import { NO_GRANTS } from '../../../../auth/vhost-grants.ts'
import { testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { messageWith } from '../../../../broker/test-kit/test-queues.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { mqttModel } from '../mqtt-model.ts'
import { type DeviceCredentials, DeviceGate } from './device-gate.ts'
import { deviceHashOf } from './device-hash.ts'
import type { DevicePermit } from './device-permit.ts'
import { deviceSettingsIn } from './device-settings.ts'

/** A password is the name of its user. */
function setUp(texts: Record<string, string> = {}, users?: ReturnType<typeof testUsers>) {
  const host = testHost()
  const { broker } = ModuleFixture.open({ host })
  const { devices } = broker.feature(mqttModel)
  const access = testAccess({ host, quotas: undefined }, { authority: users?.authority })
  const gate = new DeviceGate({
    access,
    accounts: testHostAccounts(users),
    broker,
    settings: deviceSettingsIn(texts),
  })
  return {
    gate,
    devices,
    add: (user: string, password = user) =>
      devices.passwords.change(user, () => deviceHashOf(password, host.random)),
    logIn: (user: string, more: Partial<DeviceCredentials> = {}) =>
      gate.logIn(
        { address: '', ip: '127.0.0.1' },
        { clientId: 'c', user, password: Buffer.from(user), ...more },
        () => true,
      ),
  }
}

/** `rw`, `r`, `w` or `-` for each topic. */
function rightsOf(permit: DevicePermit, ...topics: string[]): string {
  return topics
    .map((topic) => (permit.may('read', topic) ? 'r' : '') + (permit.mayPublish(topic) ? 'w' : '') || '-')
    .join(' ')
}

/** From where the client may get messages. */
function originsOf(permit: DevicePermit): string[] {
  const key = 'readings/a'
  return ['exchange', 'topic', 'both'].filter((exchange) =>
    permit.mayReceive(key, messageWith('', { exchange, key })),
  )
}

describe('DeviceGate', () => {
  it('applies the rules of a name without a password only by choice, and only until there are users', async () => {
    const [plain, trusting] = [setUp(), setUp({ mqttTrustUserNames: 'true' })]
    for (const { devices, gate } of [plain, trusting]) {
      devices.rules.change('anonymous', () => 'read news')
      assert.equal(gate.nameWarning, undefined)
      devices.rules.change('all', () => 'readwrite %u/#')
    }
    assert.equal(rightsOf(await plain.logIn('lamp'), 'lamp/a', 'news'), '- r')
    assert.match(plain.gate.nameWarning ?? '', /all clients are anonymous.*mqttTrustUserNames=true/)
    const lamp = await trusting.logIn('lamp', { password: undefined })
    assert.equal(rightsOf(lamp, 'lamp/a', 'news'), 'rw -')
    assert.match(trusting.gate.nameWarning ?? '', /can take the rules of any user/)

    await trusting.add('other')
    assert.deepEqual([lamp.isValid, trusting.gate.nameWarning], [false, undefined])
    await assert.rejects(trusting.logIn('lamp'), AccessDenied)
    const closed = setUp({ mqttTrustUserNames: 'true', mqttAllowAnonymous: 'false' })
    await assert.rejects(closed.logIn('lamp'), AccessDenied)
  })

  it('shares nothing with open ports while it has users or rules', async () => {
    const { devices, logIn } = setUp()
    const device = await logIn('')
    const shared = () => [
      originsOf(device).length,
      device.mayUseExchange('write', 'a'),
      !device.hasOpenTopics,
    ]
    assert.deepEqual(shared(), [3, true, true])
    devices.rules.change('anonymous', () => 'readwrite #')
    assert.deepEqual(shared(), [0, false, false])
  })

  it('gives anonymous clients nothing of protected ports', async () => {
    const device = await setUp({ mqttAllowAnonymous: 'true' }, testUsers('app')).logIn('')
    assert.deepEqual(
      [originsOf(device), device.mayUseExchange('write', 'a'), device.mayUseTopic('a', 'Pub')],
      [[], false, false],
    )
  })

  it('is open until the first user, and does not open again', async () => {
    const { add, devices, logIn } = setUp()
    const early = await logIn('admin')
    assert.deepEqual([early.user, rightsOf(early, 'a', '$SYS/a', '$share/a')], ['', 'rw r r'])
    add('ann')
    assert.equal(rightsOf(early, 'a'), '-')
    for (const password of [undefined, Buffer.from('x')])
      await assert.rejects(logIn('ann', { password }), AccessDenied)
    devices.passwords.change('ann', () => undefined)
    for (const user of ['', 'ann', 'guest']) await assert.rejects(logIn(user), AccessDenied)
  })

  it('is closed by each setting for users, also before an import', async () => {
    for (const texts of [
      { mqttPasswordFile: 'f' },
      { mqttCertificateUser: 'CN' },
      { mqttAllowAnonymous: 'false' },
    ])
      await assert.rejects(setUp(texts).logIn('ann'), AccessDenied)
    await assert.rejects(setUp({}, testUsers()).logIn(''), AccessDenied)
    await assert.rejects(setUp({ mqttAclFile: 'f' }).logIn(''), { kind: 'busy' })
  })

  it('applies changes to open logins and stored wills', async () => {
    const { add, devices, gate, logIn } = setUp({ mqttAllowAnonymous: 'true' })
    add('ann')
    const [ann, nobody] = [await logIn('ann'), await logIn('')]
    devices.rules.change('all', () => 'write %u/%c\ndeny a/#')
    devices.rules.change('user ann', () => 'read a/#\ndeny a/b')
    devices.rules.change('anonymous', () => 'readwrite b')
    assert.equal(rightsOf(ann, 'ann/c', 'a/a', 'a/b', 'b'), 'w r - -')
    assert.equal(rightsOf(nobody, '/c', 'a/a', 'b'), '- - rw')
    assert.deepEqual(
      ['#', 'b', 'a/b'].map((filter) => ann.maySubscribe(filter)),
      [true, true, false],
    )
    assert.equal(rightsOf(ann, '$SYS/broker/connection/c/state', '$SYS/broker/connection/d/state'), 'w -')
    devices.rules.change('user ann', () => undefined)
    assert.equal(rightsOf(ann, 'a/a'), '-')
    add('ann', 'new')
    assert.deepEqual([ann.isValid, gate.permitOf('ann', 'c').isValid], [false, true])
    devices.passwords.change('ann', () => undefined)
    assert.equal(gate.permitOf('ann', 'c').isValid, false)
  })

  it("takes the user from a certificate, and keeps it out of another user's session", async () => {
    for (const isPrivate of [true, false]) {
      const { logIn } = setUp({ mqttCertificateUser: 'CN', mqttSessionsArePrivate: String(isPrivate) })
      const ann = await logIn('bob', { certifiedUser: 'ann' })
      assert.deepEqual(
        ['ann', '', 'bob'].map((owner) => ann.mayResume(owner)),
        [true, true, !isPrivate],
      )
    }
  })

  it('gives the users of other protocols no new rights without a rule', async () => {
    const known = testUsers('app', 'root')
    known.users.update('root', { userType: 'Super' })
    const { devices, logIn } = setUp({}, known)
    await assert.rejects(logIn('root', { password: undefined }), AccessDenied)
    const [app, root] = [await logIn('app'), await logIn('root')]
    assert.equal(rightsOf(app, 'a'), '-')
    const permissions = [{ vhost: '/', configure: '', write: '', read: '.*' }]
    known.users.update('app', { grants: { ...NO_GRANTS, permissions } })
    assert.equal(rightsOf(app, 'a'), 'r')
    devices.rules.change('all', () => 'write %u')
    assert.deepEqual([rightsOf(app, 'a', 'app'), rightsOf(root, 'a')], ['- w', 'rw'])
    known.users.update('app', { userStatus: 'disable' })
    known.users.delete('root')
    assert.deepEqual([app.isValid, root.isValid], [false, false])
  })

  it('gives a device the topics of mqttTopicUser, and not those of a user with its name', async () => {
    const known = testUsers('fleet', 'root')
    known.users.update('root', { userType: 'Super' })
    known.grant('fleet', 'Allow Pub Topic:readings')
    const { add, logIn } = setUp({ mqttTopicUser: 'fleet' }, known)
    add('root')
    const device = await logIn('root')
    assert.deepEqual(
      [device.mayUseTopic('readings', 'Pub'), device.mayUseTopic('readings', 'Sub')],
      [true, false],
    )
    assert.deepEqual([originsOf(device), device.mayUseExchange('write', 'a')], [[], false])
    const permissions = [{ vhost: '/', configure: '', write: '.*', read: '.*' }]
    const topicPermissions = [{ vhost: '/', exchange: 'amq.topic', write: '^b', read: '^readings[.]a$' }]
    known.users.update('fleet', { grants: { tags: [], permissions, topicPermissions } })
    assert.deepEqual(originsOf(device), ['exchange', 'both'])
    assert.deepEqual(
      ['a', 'b'].map((key) => device.mayUseExchange('write', key)),
      [false, true],
    )
    assert.throws(() => device.caller.require([]), AccessDenied)
  })
})
