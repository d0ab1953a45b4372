import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testHost } from '../../store/test-kit/test-store.ts'
import type { LiveConfig } from './live-config.ts'
import { loadConfig } from './load-config.ts'

/** Returns a function that reads the settings as a start of the process does. */
function machine(): () => Promise<LiveConfig> {
  const host = testHost()
  host.disk.mkdirSync('/store/config')
  const environment = { TERNMQ_STORE_PATH_ROOT_DIR: '/store' }
  return async () => loadConfig(host, { flags: {}, file: undefined, isInsecureOpen: false, environment })
}

describe('the settings that a Raft group has changed', () => {
  it('apply at once and after a start, and only new values are reported', async () => {
    const start = machine()
    const live = await start()
    const names: string[] = []
    live.onChange = (name) => names.push(name)
    live.replaceStored({ transactionCheckMax: '4' })
    live.replaceStored({ transactionCheckMax: '4', fileReservedTime: '5' })
    assert.deepEqual(names, ['transactionCheckMax', 'fileReservedTime'])
    for (const { values } of [live, await start()])
      assert.deepEqual([values.transactionCheckMax, values.fileReservedTime], [4, 5])
  })

  it('undo a change that only this member has', async () => {
    const start = machine()
    const live = await start()
    for (const text of ['4', '5']) live.change(new Map([['transactionCheckMax', text]]))
    live.replaceStored({})
    for (const { values } of [live, await start()]) assert.equal(values.transactionCheckMax, 15)
  })

  it('undo one that it had before its start', async () => {
    const start = machine()
    const before = await start()
    before.change(new Map([['transactionCheckMax', '4']]))
    const live = await start()
    live.replaceStored({})
    assert.equal(live.values.transactionCheckMax, 15)
  })

  it('do not include unknown settings, or those of the start', async () => {
    const live = await machine()()
    live.replaceStored({ ofALaterVersion: '1', storePathRootDir: '/other', transactionCheckMax: '4' })
    assert.deepEqual([live.stored, live.values.storePathRootDir], [{ transactionCheckMax: '4' }, '/store'])
  })

  it('change nothing if one is invalid', async () => {
    const live = await machine()()
    assert.throws(() => live.replaceStored({ fileReservedTime: '5', transactionCheckMax: 'x' }), {
      kind: 'badSetting',
    })
    assert.deepEqual([live.stored, live.values.fileReservedTime], [{}, 72])
  })
})
