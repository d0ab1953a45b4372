import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { examineAllPoints } from '../test-kit/test-crash.ts'

describe('MessageStore that dies during any operation of its disk', () => {
  for (const mode of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
    it(`loses no confirmed message under ${mode}`, async (t) => {
      const { failures, imageCount, pointCount } = await examineAllPoints({ script: 'plain', mode })
      t.diagnostic(`${pointCount} crash points, ${imageCount} images of the disk`)
      assert.deepEqual(failures, [])
    })
  }
})
