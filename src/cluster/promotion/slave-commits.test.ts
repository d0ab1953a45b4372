import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { readLog } from '../../replication/stream/record-mark.ts'
import { silentLog, TestStore } from '../../store/test-kit/test-store.ts'
import { commitsAtSlaves } from './slave-commits.ts'

async function storeWith(bodies: readonly string[]) {
  const test = new TestStore()
  test.store.open()
  for (const body of bodies) await test.send({ topic: 'orders', body })
  return test.store
}

/**
 * @param table the response of the slave, or why there is none
 * @param bodies its messages. The master has `one` and `two`
 */
async function commitsWith(table: string | Error, bodies = ['one', 'two']) {
  const { log } = await storeWith(bodies)
  const invoke = async (_address: string, code: number, fields: Readonly<Record<string, string>> = {}) => {
    if (table instanceof Error) throw table
    const at = Number(fields.offset)
    const body = code === RequestCode.VIEW_MESSAGE_BY_ID ? readLog(log, at, log.end - at) : Buffer.from(table)
    return { code: 0, language: 0, version: 0, opaque: 0, flag: 1, remark: undefined, extFields: {}, body }
  }
  const parts = { requests: { invoke }, store: await storeWith(['one', 'two']), log: silentLog }
  return commitsAtSlaves(parts, [{ address: '10.0.0.2:10911', logEnd: log.end }])
}

describe('offsets at a slave', () => {
  const read = '{"offsetTable":{"orders@billing":{0:7,1:9}},"pullOffsetTable":{"orders@billing":{0:9,1:9}}}'

  it('count if the group has read up to them there', async () => {
    for (const bodies of [['one'], ['one', 'two']])
      assert.deepEqual(await commitsWith(read, bodies), [
        { topic: 'orders', group: 'billing', queueId: 0, offset: 7 },
        { topic: 'orders', group: 'billing', queueId: 1, offset: 9 },
      ])
  })

  it('do not count if the slave has only copied them', async () => {
    const offsets = '"offsetTable":{"orders@billing":{0:70,1:5},"orders@audit":{0:3}}'
    assert.deepEqual(await commitsWith(`{${offsets},"pullOffsetTable":{"orders@billing":{0:9}}}`), [])
    assert.deepEqual(await commitsWith(`{${offsets}}`), [])
  })

  it('do not count if the slave has other messages, or more', async () => {
    assert.deepEqual(await commitsWith(read, ['one', 'owt']), [])
    assert.deepEqual(await commitsWith(read, ['one', 'two', 'three']), [])
  })

  it('are left out if the slave does not respond, or not with a table', async () => {
    assert.deepEqual(await commitsWith(new MqError('timeout', 'no response')), [])
    assert.deepEqual(await commitsWith('{"offsetTable":'), [])
  })
})
