import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestStore } from '../../store/test-kit/test-store.ts'
import { missingSinceMs } from './missing-since.ts'

it('a slave that has only a part of the last message lacks it', async () => {
  const test = new TestStore()
  const { store } = test
  store.open()
  await test.send({ topic: 'T' })
  await test.send({ topic: 'T' })
  await test.host.clock.advance(20_000)
  const ends = [0, 1, store.lastRecordAt, store.lastRecordAt + 1, store.storedEnd - 1, store.storedEnd]
  assert.deepEqual(
    ends.map((end) => missingSinceMs(store, end) >= 20_000),
    [true, true, true, true, true, false],
  )
  await store.close()
})

it('a slave may end anywhere in a log that is not synced yet, also at the end of a file', async () => {
  const test = new TestStore()
  const { store } = test
  store.open()
  while (store.log.end < store.settings.commitLogFileBytes)
    await test.send({ topic: 'T', body: 'x'.repeat(500) })
  for (let end = 0; end < store.storedEnd; end++) assert.equal(missingSinceMs(store, end), 0)
  await store.close()
})
