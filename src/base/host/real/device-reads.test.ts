import assert from 'node:assert/strict'
import { it } from 'node:test'
import { deviceReadsOfThread } from './device-reads.ts'

it('device reads are those of the thread, or else of the process', (t) => {
  t.mock.method(process, 'resourceUsage', () => ({ fsRead: 99 }))
  const reads = [() => 'rchar: 7\nread_bytes: 4096\n', () => '', () => assert.fail('hidden')]
  assert.deepEqual(
    reads.map((read) => deviceReadsOfThread(read)),
    [8, 99, 99],
  )
})
