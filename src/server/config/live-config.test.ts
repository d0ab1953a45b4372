import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { RELEASE_0_2 } from '../../base/release.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { applyConfigChanges } from './broker-config.ts'
import { readConfig } from './config.ts'
import { LiveConfig, readDynamicSettings } from './live-config.ts'
import { isSettingName, settingNames, settingOf } from './settings.ts'

const PATH = '/config/dynamic.json'
const quiet = { debug() {}, info() {}, warn() {}, error() {} }

function liveConfig(_: TestContext, file: Record<string, string> = {}) {
  const clock = new VirtualClock(0)
  const disk = new MemoryDisk({ clock })
  disk.mkdirSync('/config')
  const { config, sources } = readConfig(
    { flags: {}, environment: {}, runTime: {}, file, paths: { file: 'broker.conf', 'run time': PATH } },
    quiet,
  )
  const live = new LiveConfig({
    config,
    sources,
    disk,
    clock,
    path: PATH,
    unknown: withoutKnown(file),
    changed: {},
  })
  return { live, disk }
}

function withoutKnown(file: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(file).filter(([name]) => !isSettingName(name)))
}

const change = (live: LiveConfig, texts: Record<string, string>): string[] =>
  live.change(new Map(Object.entries(texts)))

describe('R24: what may be changed at run time', () => {
  it('is typed, and excludes paths, programs, classes, addresses and secrets (CVE-2023-33246)', () => {
    const dangerous =
      /path|dir|file|home|addr|host|port|class|command|script|url|secret|password|credential|enabled$/i
    const dynamic = settingNames.filter((name) => settingOf(name).isDynamic)
    assert.ok(dynamic.length > 5)
    const allowed = new Set([
      'maxTransferBytesOnMessageInDisk',
      'fileReservedTime',
      'cleanFileForciblyEnable',
    ])
    assert.deepEqual(
      dynamic.filter(
        (name) => dangerous.test(name) && !allowed.has(name) && typeof settingOf(name).fallback === 'string',
      ),
      [],
    )
    assert.deepEqual(
      dynamic.filter((name) => settingOf(name).isSecret),
      [],
    )
  })

  it('is changed completely or not at all', (t) => {
    const { live, disk } = liveConfig(t)
    const before = live.values.maxMessageSize
    for (const texts of [
      { maxMessageSize: '1024', brokerName: 'other' },
      { maxMessageSize: '1024', nothing: 'x'.repeat(1025) },
      { maxMessageSize: '1024', fileReservedTime: '-1' },
      { maxMessageSize: '1024', __proto__x: '1', constructor: 'x' },
    ]) {
      assert.throws(() => change(live, texts))
      assert.equal(live.values.maxMessageSize, before)
      assert.deepEqual(readDynamicSettings(disk, PATH).changed, {})
    }
    change(live, { maxMessageSize: '1024', fileReservedTime: '24' })
    assert.equal(live.values.maxMessageSize, 1024)
    assert.deepEqual(readDynamicSettings(disk, PATH).changed, {
      maxMessageSize: '1024',
      fileReservedTime: '24',
    })
  })

  it('R25: shows no secrets, known or unknown (CVE-2024-23321)', (t) => {
    const { live } = liveConfig(t, {
      tlsServerKeyPassword: 'hidden-1',
      initAuthenticationUser: 'hidden-2',
      rocketmqAccessKey: 'hidden-3',
      someSecret: 'hidden-4',
      harmless: 'shown',
    })
    const shown = JSON.stringify(live.properties())
    assert.doesNotMatch(shown, /hidden/)
    assert.match(shown, /"harmless":"shown"/)
  })

  it('refuses the settings that RocketMQ refuses, with the same code', (t) => {
    const { live } = liveConfig(t)
    for (const name of ['brokerConfigPath', 'configBlackList'])
      assert.throws(() => change(live, { [name]: 'x' }), { kind: 'noPermission' })
  })
})

describe('R24: an unknown key of a change', () => {
  it('is stored, shown as without effect, copied to other members, and removed by an empty value', (t) => {
    const { live, disk } = liveConfig(t, { inFile: '1' })
    change(live, { sendMessageThreadPoolNums: '8', maxMessageSize: '1024', someToken: 'hidden-1' })
    assert.equal(live.values.maxMessageSize, 1024)
    const { changed, unused } = readDynamicSettings(disk, PATH)
    assert.deepEqual(changed, { maxMessageSize: '1024' })
    assert.deepEqual(Object.fromEntries(unused), { sendMessageThreadPoolNums: '8', someToken: '(hidden)' })
    assert.equal(live.propertiesForTools().sendMessageThreadPoolNums, '8')
    assert.equal(
      live.propertiesForTools().settingsWithoutEffect,
      'inFile,sendMessageThreadPoolNums,someToken',
    )
    assert.equal(live.properties().sendMessageThreadPoolNums, undefined, 'not printed as a file for -c')
    const member = liveConfig(t).live
    member.replaceStored(live.stored)
    change(live, { someToken: '' })
    member.replaceStored(live.stored)
    assert.equal(member.propertiesForTools().settingsWithoutEffect, 'sendMessageThreadPoolNums')
  })

  it('is not applied by a version that knows it', (t) => {
    const { live, disk } = liveConfig(t)
    live.replaceStored({ settingsWithoutEffect: { fileReservedTime: '1' } })
    assert.deepEqual([live.values.fileReservedTime, live.propertiesForTools().fileReservedTime], [72, '72'])
    assert.deepEqual(readDynamicSettings(disk, PATH).changed, {})
  })

  it('is refused beyond the limits, and if somebody would rely on it', (t) => {
    const { live } = liveConfig(t)
    const many = Object.fromEntries(Array.from({ length: 513 }, (_, index) => [`key${index}`, '1']))
    for (const texts of [
      many,
      { 'a b': '1' },
      { a: 'x\ny' },
      { settingsWithoutEffect: 'a' },
      { enableControllerMode: 'true' },
      { authenticationEnable: 'true' },
    ])
      assert.throws(() => change(live, texts), { kind: 'badSetting' })
    assert.deepEqual(live.stored, {})
  })
})

describe('a pull quota for a client', () => {
  it('is stored only at its feature level', (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    const { features } = test.broker.store
    const { live } = liveConfig(t)
    applyConfigChanges(live, test.broker)
    const set = (rules: string) => live.change(new Map([['quotas', rules]]))
    features.admit(RELEASE_0_2)
    set('pull group:g 1/s')
    assert.throws(() => set('pull client:a 1/s'), { kind: 'notSupported' })
    assert.equal(live.values.quotas, 'pull group:g 1/s')
    features.upgrade(4)
    set('pull client:a 1/s')
    assert.deepEqual(features.state.used, ['client-pull-quotas'])
  })
})
