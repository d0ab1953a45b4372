import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { it, type TestContext } from 'node:test'
import { connect, type MqttClient } from 'mqtt'
import { replaceFileSync } from '#ternmq/base/atomic-file.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { deviceHashOf } from '#ternmq/modules/mqtt/model/devices/device-hash.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { eventually } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import type { RaftMember } from '../../harness/raft-member.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { Operator } from '../operator.ts'

const HASH = deviceHashOf('secret', new SeededRandom(1))
const ACL = 'pattern read to/%u/#\nuser bob\ntopic write #'
const NOT_AUTHORIZED = { code: 0x87 }
const QOS = { qos: 1 } as const

/** The users ann and bob may read `to/NAME/#`, and bob may write everything. */
async function start(t: TestContext) {
  const dir = mkdtempSync(`${tmpdir()}/ternmq-devices-`)
  t.after(() => rmSync(dir, { recursive: true }))
  const settings = { mqttListenPort: '0', mqttPasswordFile: `${dir}/passwd`, mqttAclFile: `${dir}/acl` }
  writeFileSync(settings.mqttPasswordFile, `ann:${HASH}\nbob:${HASH}`)
  writeFileSync(settings.mqttAclFile, ACL)
  const system = await TestSystem.start(t, { onDisk: true, settings })
  const received: string[] = []
  const logIn = (username: string, more = {}): Promise<MqttClient> => {
    const client = connect(`mqtt://${system.addressOf('mqtt')}`, {
      ...{ protocolVersion: 5, reconnectPeriod: 0, clean: false, properties: { sessionExpiryInterval: 600 } },
      ...{ username, password: 'secret', clientId: username, ...more },
    })
    t.after(() => client.end(true))
    client.on('message', (topic) => received.push(topic))
    return new Promise((resolve, reject) => client.on('connect', () => resolve(client)).on('error', reject))
  }
  const cli = new Operator(system)
  const edit = (kind: 'password' | 'acl', text: string): Promise<void> => {
    writeFileSync(kind === 'acl' ? settings.mqttAclFile : settings.mqttPasswordFile, text)
    cli.files.set('copy', text)
    return cli.does(`device import --${kind}-file copy`)
  }
  return { cli, edit, logIn, received, settings, system }
}

it('a device keeps its session from other users, and its backlog when its password changes', async (t) => {
  const { edit, logIn, received } = await start(t)
  const [ann, bob] = [await logIn('ann'), await logIn('bob')]
  await bob.publishAsync('to/bob/retained', 'x', { ...QOS, retain: true })
  await ann.subscribeAsync('#', QOS)
  await assert.rejects(ann.publishAsync('to/ann/own', '', QOS), NOT_AUTHORIZED)
  for (const clean of [true, false])
    await assert.rejects(logIn('bob', { clientId: 'ann', clean }), NOT_AUTHORIZED)
  await edit('password', `ann:${deviceHashOf('new', new SeededRandom(2))}\nbob:${HASH}`)
  for (const topic of ['to/bob/1', 'to/ann/1', 'to/ann/2', 'to/ann/3']) await bob.publishAsync(topic, '', QOS)
  await eventually(() => !ann.connected)
  assert.equal(received.length, 0)
  await assert.rejects(logIn('ann'), NOT_AUTHORIZED)
  await assert.rejects(logIn('bob', { clientId: 'ann' }), NOT_AUTHORIZED)
  await edit('acl', `${ACL}\nuser ann\ntopic deny to/ann/2`)
  await logIn('ann', { password: 'new' })
  await eventually(() => received.includes('to/ann/3'))
  assert.deepEqual(received, ['to/ann/1', 'to/ann/3'])
})

it("Mosquitto's files in the settings are the only source of users and rules [sweep]", async (t) => {
  const { cli, edit, logIn, settings, system } = await start(t)
  await (await logIn('ann')).endAsync()
  cli.files.set('other', `bob:${HASH}`).set('rules', 'topic a')
  for (const command of [
    'delete-user ann --yes',
    'set-password ann --password x',
    'import --password-file other',
  ])
    await cli.fails(`device ${command}`, /mqttPasswordFile\. Edit that file/)
  for (const command of [
    'add-rule deny a --all',
    'delete-rule write # --username bob',
    'import --acl-file rules',
  ])
    await cli.fails(`device ${command}`, /mqttAclFile\. Edit that file/)
  await edit('password', `bob:${HASH}`)
  await assert.rejects(logIn('ann'), NOT_AUTHORIZED)
  await system.stopBroker()
  await system.startBroker()
  await assert.rejects(logIn('ann'), NOT_AUTHORIZED)
  await assert.rejects(logIn('bob', { clientId: 'ann' }), NOT_AUTHORIZED)
  await system.stopBroker()
  writeFileSync(settings.mqttPasswordFile, `ann:${HASH}`)
  await system.startBroker()
  await assert.rejects(logIn('bob'), NOT_AUTHORIZED)
  await (await logIn('ann')).endAsync()
  await system.stopBroker()
  writeFileSync(settings.mqttAclFile, 'topic denny a')
  await assert.rejects(system.startBroker(), /acl:1/)
})

it('a new leader imports its password file only if that is newer [sweep]', async (t) => {
  const group = await RaftGroup.createSteady(t, { mqttListenPort: '0', mqttPasswordFile: '/passwd' })
  const write = async ({ disk }: RaftMember, user: string): Promise<void> => {
    const beforeMs = Date.now()
    await eventually(() => Date.now() > beforeMs + 1)
    replaceFileSync(disk, '/passwd', Buffer.from(`${user}:${HASH}`))
  }
  for (const member of group.members) await write(member, 'ann')
  await group.startAll()
  const users = async (): Promise<string[]> => {
    const broker = (await group.settled()).system?.broker ?? assert.fail()
    const { devices } = broker.feature(mqttModel)
    await eventually(() => devices.startupImport !== undefined)
    await devices.startupImport
    return [...devices.passwords.names()]
  }
  assert.deepEqual(await users(), ['ann'])
  await write(group.follower, 'bob')
  for (const member of group.followers) {
    await group.transfer(member)
    assert.deepEqual(await users(), ['bob'])
  }
  assert.match(group.leader?.errors.splice(0).join() ?? '', /import of mqttPasswordFile/)
})
