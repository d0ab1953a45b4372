import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestMachine } from '../../backup/test-kit/test-backups.ts'
import { replaceFileSync } from '../../base/atomic-file.ts'
import { MemoryObjects } from '../../base/host/simulated/memory-bucket.ts'
import type { Disk } from '../../base/host.ts'
import { mqttModel } from '../../modules/mqtt/model/mqtt-model.ts'
import { readDocument } from '../format/manifest-log.ts'
import { manifestKeyOf } from '../format/tier-manifest.ts'
import { TestTier } from '../test-kit/test-tier.ts'
import { TestTools } from '../test-kit/test-tools.ts'

const hashOf = (name: string) => `$7$1000$sa/t$${'a/+'.repeat(20)}DIGEST${name}==`
const NAMES = ['table', 'journal']
const passwordKeys = ['/kept/secret.key']

function putKey(disk: Disk, dir: string): void {
  disk.mkdirSync(dir)
  replaceFileSync(disk, `${dir}/secret.key`, Buffer.from(Buffer.alloc(32, 1).toString('base64')))
}

async function withDevices(): Promise<TestTier> {
  let tier = new TestTier()
  putKey(tier.disk, '/store/auth')
  for (const name of NAMES) {
    tier = await tier.restart()
    await tier.broker.feature(mqttModel).devices.passwords.change(name, () => hashOf(name))
    await tier.clock.advance(35_000)
  }
  return tier
}

const hashesOf = ({ broker }: TestTier) =>
  NAMES.map((name) => broker.feature(mqttModel).devices.passwords.get(name))
const checkHidden = ({ objects }: MemoryObjects) =>
  assert.ok(!Buffer.concat([...objects.values()]).includes('DIGEST'))

async function formatIn(tier: TestTier): Promise<number> {
  const key = manifestKeyOf((await tier.published()).manifest.number)
  return (await readDocument<{ format: number }>(tier.bucket.open('broker-a'), key)).format
}

describe('password hashes', () => {
  it('raise the format of a bucket, and stay in it after the loss of the key file', async () => {
    const tier = new TestTier()
    putKey(tier.disk, '/store/auth')
    await tier.clock.advance(35_000)
    assert.equal(await formatIn(tier), 1)
    tier.disk.unlinkSync('/store/auth/secret.key')
    for (const name of NAMES)
      await tier.broker.feature(mqttModel).devices.passwords.change(name, () => hashOf(name))
    await tier.checkSwept()
    await tier.offload()
    assert.deepEqual([await formatIn(tier), tier.problems], [2, []])
    const tools = new TestTools(tier)
    putKey(tools.disk, '/kept')
    await tools.restore({ passwordKeys })
    assert.deepEqual(hashesOf(await tools.start()), NAMES.map(hashOf))
  })

  it('return from tiered storage only with the key [sweep]', async () => {
    const tier = await withDevices()
    checkHidden(tier.bucket)
    const [keyed, keyless] = [new TestTools(tier), new TestTools(tier)]
    await assert.rejects(keyed.restore(), /--password-key/)
    putKey(keyed.disk, '/kept')
    await keyed.restore({ passwordKeys })
    assert.deepEqual(hashesOf(await keyed.start()), NAMES.map(hashOf))
    await keyless.restore({ leavesUsers: true })
    const next = await keyless.start()
    assert.deepEqual(
      [hashesOf(next), next.broker.feature(mqttModel).devices.passwords.isInForce, next.problems],
      [['lost', 'lost'], true, []],
    )
  })

  it('return from a backup in a bucket, and stay out of it if the store has no key', async () => {
    const tier = await withDevices()
    const machine = new TestMachine()
    const server = new MemoryObjects(machine.clock)
    const place = {
      dir: '',
      remote: { bucket: server.open('saved'), scratchDir: '/kept', isSingleWriter: false },
    }
    machine.disk = tier.disk.copy({ clock: machine.clock })
    putKey(machine.disk, '/kept')
    const { manifest, problems } = await machine.backup(place)
    assert.deepEqual([manifest.format, problems], [4, []])
    machine.disk.unlinkSync('/store/auth/secret.key')
    assert.match((await machine.backup(place)).problems.join(), /without its password hashes/)
    checkHidden(server)
    assert.match((await machine.restore('/keyless', place)).warnings.join(), /hashes in .* are lost/)
    machine.disk.renameSync('/store', '/old')
    await machine.restore('/store', { ...place, number: 1, passwordKeys })
    assert.deepEqual(hashesOf(tier.beside(machine.disk.copy({ clock: tier.clock }))), NAMES.map(hashOf))
  })
})
