import assert from 'node:assert/strict'
import { it } from 'node:test'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { copiedString, unpooledCopy } from './own-memory.ts'

it('copiedString does not keep the text of which it is a part', () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  const heapBytes = (): number => {
    collectGarbage()
    return getHeapStatistics().used_heap_size
  }
  const before = heapBytes()
  const names = Array.from({ length: 40 }, (_, i) =>
    copiedString(`${i}\ud800`.padEnd(250_000, 'x').slice(0, 20)),
  )
  assert.ok(heapBytes() - before < 4_000_000)
  assert.equal(names[7], `7\ud800${'x'.repeat(18)}`)
})

it('keptBytes shares no buffer', () => {
  for (const content of ['größe', Buffer.from('größe')]) {
    assert.equal(unpooledCopy(content).toString(), 'größe')
    assert.equal(unpooledCopy(content).buffer.byteLength, 7)
  }
})
