import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestGroup } from '../test-kit/test-group.ts'
import { findCommonEnd } from './common-part.ts'

describe('findCommonEnd', () => {
  it('finds the last record that both logs have, with few requests [sweep]', async () => {
    for (const [common, own] of [
      [0, 5],
      [1, 1],
      [400, 1],
      [400, 300],
      [400, 0],
    ] as const) {
      const group = new TestGroup()
      const { test } = await group.master()
      const { slave, test: copy, disk } = group.slave()
      for (let i = 0; i < common; i++) await test.send({ topic: 'orders', body: `m${i}` })
      await group.clock.advance(3000)
      slave.stop()
      const end = copy.store.log.end
      await group.close(copy)
      const alone = group.alone(disk)
      for (let i = 0; i < own; i++) await alone.send({ topic: 'orders', body: `own ${i}` })
      for (let i = 0; i < 500; i++) await test.send({ topic: 'orders', body: `more ${i}` })
      const { files } = alone.store.log
      let requests = 0
      const found = await findCommonEnd(files, { from: 0, end: alone.store.log.end }, async (at, record) => {
        requests++
        return test.store.recordAt(at)?.equals(record) === true
      })
      assert.equal(found, common === 0 ? undefined : end)
      assert.ok(requests < 40, `${requests} requests`)
    }
  })
})
