import assert from 'node:assert/strict'
import { it } from 'node:test'
import { replaceFileSync } from '../base/atomic-file.ts'
import { testHost } from '../broker/test-kit/broker-fixture.ts'
import { mqttModel } from '../modules/mqtt/model/mqtt-model.ts'
import { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { ArchiveCatchUp } from './archive-catch-up.ts'
import { TestTier } from './test-kit/test-tier.ts'

const HASH = `$6$salt$${'A'.repeat(86)}==`

it('a promoted slave takes the devices of the bucket, and keeps the hashes that it has', async () => {
  const tier = new TestTier()
  tier.disk.mkdirSync('/store/auth')
  replaceFileSync(tier.disk, '/store/auth/secret.key', Buffer.from(Buffer.alloc(32).toString('base64')))
  for (const name of ['known', 'missed'])
    await tier.broker.feature(mqttModel).devices.passwords.change(name, () => HASH)
  await tier.clock.advance(35_000)
  const snapshot = (await tier.published()).manifest.snapshot ?? assert.fail()
  const host = testHost(undefined, tier.clock)
  const { broker } = ModuleFixture.open({ host })
  for (const name of ['known', 'deleted']) broker.feature(mqttModel).devices.passwords.set(name, HASH)
  await tier.done(new ArchiveCatchUp(broker, tier.bucket.open('broker-a'), snapshot).fetch())
  await tier.done(broker.close())
  const { passwords } = ModuleFixture.open({ host }).broker.feature(mqttModel).devices
  assert.deepEqual(
    [passwords.isInForce, ...['known', 'missed', 'deleted'].map((name) => passwords.get(name))],
    [true, HASH, 'lost', undefined],
  )
})
