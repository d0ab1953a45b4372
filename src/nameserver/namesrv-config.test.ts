import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseJavaProperties } from '../protocol/bytes/java-properties.ts'
import { NamesrvConfig } from './namesrv-config.ts'

const change = (config: NamesrvConfig, text: string) =>
  config.change(Buffer.from(text), () => undefined).applied

describe('NamesrvConfig', () => {
  it('returns settings and read-only values with RocketMQ’s names, sorted', () => {
    const text = new NamesrvConfig(
      { orderMessageEnable: true },
      { listenPort: '9876', kvConfigPath: '/x/kv' },
    ).text()
    const shown = parseJavaProperties(text)
    assert.equal(shown.get('listenPort'), '9876')
    assert.equal(shown.get('orderMessageEnable'), 'true')
    assert.equal(shown.get('waitSecondsForService'), '45')
    assert.deepEqual([...shown.keys()], [...shown.keys()].sort())
  })

  it('changes the listed settings', () => {
    const config = new NamesrvConfig()
    const { values } = config
    const changed = change(config, 'orderMessageEnable=TRUE\nscanNotActiveBrokerInterval= 1000\n')
    assert.equal(values.orderMessageEnable, true)
    assert.equal(values.scanNotActiveBrokerInterval, 1000)
    assert.deepEqual(Object.keys(changed), ['orderMessageEnable', 'scanNotActiveBrokerInterval'])
    assert.deepEqual(change(config, ''), {})
  })

  it('changes nothing if one of them is refused', () => {
    const config = new NamesrvConfig()
    const before = config.text()
    const refused = [
      'orderMessageEnable=yes',
      'waitSecondsForService=-1',
      'waitSecondsForService=3601',
      'waitSecondsForService=1e1',
      'waitSecondsForService=',
      `noSuchThing=${'x'.repeat(1025)}`,
      '__proto__=1',
    ]
    for (const line of refused) {
      assert.throws(() => change(config, `enableTopicList=false\n${line}`), { kind: 'badSetting' }, line)
    }
    assert.equal(config.text(), before)
  })

  it('refuses to change paths and settings that need a restart (R24, CVE-2023-37582)', () => {
    const config = new NamesrvConfig({}, { listenPort: '9876' })
    const names = [
      'configStorePath',
      'kvConfigPath',
      'rocketmqHome',
      'configBlackList',
      'listenPort',
      'productEnvName',
    ]
    for (const name of names) {
      assert.throws(() => change(config, `${name}=/tmp/x`), { kind: 'noPermission' }, name)
    }
  })

  it('never applies a key that was stored as unknown (R24), and changes nothing that it cannot store', () => {
    const config = new NamesrvConfig()
    config.restore({ settingsWithoutEffect: { orderMessageEnable: 'true' } })
    assert.throws(
      () => config.change(Buffer.from('orderMessageEnable=true'), () => assert.fail('full')),
      /full/,
    )
    assert.equal(config.text(), new NamesrvConfig().text())
  })

  it('refuses long texts without parsing them', () => {
    assert.throws(() => change(new NamesrvConfig(), '#'.repeat(100_000)), { kind: 'badSetting' })
  })
})
