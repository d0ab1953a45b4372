import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { silentLog } from '../../store/test-kit/test-store.ts'
import { brokerSettingsOf } from './broker-config.ts'
import { readConfig } from './config.ts'

/** The time after which a waiting timer message is stored again, with these settings. */
function rollWindowSec(flags: Record<string, string>): number {
  const paths = { file: 'broker.conf', 'run time': 'dynamic.json' }
  const { config } = readConfig({ flags, environment: {}, runTime: {}, file: {}, paths }, silentLog)
  return brokerSettingsOf(config, { host: '127.0.0.1', port: 10_911, ip: '127.0.0.1' }).timerRollWindowSec
}

describe('brokerSettingsOf', () => {
  it('lets timer messages be stored again before their log file expires', () => {
    assert.equal(rollWindowSec({}), 48 * 3600)
    assert.equal(rollWindowSec({ fileReservedTime: '3' }), 2 * 3600)
    assert.equal(rollWindowSec({ fileReservedTime: '1' }), 2400)
    assert.equal(rollWindowSec({ timerRollWindowSlot: '7200' }), 7200)
  })

  for (const flags of [{ fileReservedTime: '0' }, { timerRollWindowSlot: '1' }])
    it(`stores a waiting timer message once with ${JSON.stringify(flags)}`, async () => {
      const timerRollWindowSec = rollWindowSec(flags)
      assert.equal(timerRollWindowSec, 2400)
      const test = ModuleFixture.open({ settings: { timerRollWindowSec } })
      test.topic('orders', 1)
      test.put({ topic: 'orders', body: 'm', properties: { TIMER_DELAY_SEC: '600' } })
      await test.clock.advance(10_000)
      assert.equal((await test.messages(SystemTopic.TIMER)).length, 1)
      await test.clock.advance(600_000)
      assert.deepEqual(await test.bodies('orders'), ['m'])
      assert.equal((await test.messages(SystemTopic.TIMER)).length, 1)
      await test.close()
    })
})
