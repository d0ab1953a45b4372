import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Connection } from '../base/host.ts'
import { BufferPool } from './buffer-pool.ts'
import { Output } from './output.ts'

const KIB = 1024

type Sink = Pick<Connection, 'write'>

/** A connection with only `write`. The kernel accepts either everything at once or nothing. */
function sink(takesAll: boolean): { connection: Sink; written: Buffer[] } {
  const written: Buffer[] = []
  const write = (bytes: Buffer): boolean => {
    written.push(Buffer.from(bytes))
    return takesAll
  }
  return { connection: { write }, written }
}

/**
 * Writes responses of these sizes to the output and flushes it.
 * @returns all bytes
 */
function send(output: Output, connection: Sink, sizes: readonly number[]): Buffer {
  const responses = sizes.map((size, i) => Buffer.alloc(size, 65 + i))
  for (const response of responses) output.append(response)
  output.flush(connection)
  return Buffer.concat(responses)
}

describe('Output', () => {
  it('sends several large responses of a turn in two writes', () => {
    const output = new Output(new BufferPool())
    const { connection, written } = sink(true)
    const all = send(output, connection, Array(7).fill(40 * KIB))
    assert.equal(written.length, 2)
    assert.deepEqual(Buffer.concat(written), all)
  })

  for (const isFlushedFirst of [false, true])
    it(`keeps uncopied bytes that are released ${isFlushedFirst ? 'after' : 'before'} the flush until they are accepted`, () => {
      const taken = new Set<Buffer>()
      const take = (bytes: number): Buffer => [...taken.add(Buffer.alloc(bytes))].at(-1) as Buffer
      const output = new Output({ take, release: (buffer) => assert.ok(taken.delete(buffer)) })
      const { connection, written } = sink(false)
      const memory = output.take(4).fill('bbdd')
      output.append(Buffer.from('a'))
      output.appendUncopied(memory.subarray(0, 2))
      output.append(Buffer.from('c'))
      output.appendUncopied(memory.subarray(2))
      assert.equal(output.bytes, 6)
      if (isFlushedFirst) output.flush(connection)
      output.release(memory)
      output.flush(connection)
      assert.deepEqual(written.map(String), ['a', 'bb', 'c', 'dd'])
      output.drained(1)
      assert.deepEqual([...taken], [memory])
      output.drained()
      output.release(output.take(1))
      assert.equal(taken.size, 0)
    })

  it('reuses buffers after the kernel has accepted their bytes', () => {
    const output = new Output(new BufferPool())
    const { connection } = sink(false)
    output.reserve(100 * KIB)
    const { buffer } = output
    send(output, connection, [100 * KIB])
    output.reserve(100 * KIB)
    assert.notEqual(output.buffer, buffer)
    output.flush(connection)
    output.drained()
    const next = new Set<Buffer>()
    for (let i = 0; i < 2; i++) {
      output.reserve(100 * KIB)
      next.add(output.buffer)
      send(output, connection, [100 * KIB])
    }
    assert.ok(next.has(buffer))
  })
})
