import assert from 'node:assert/strict'
import fs from 'node:fs'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { errnoError } from '../errno-error.ts'
import { RealDisk } from './real-disk.ts'

it('a read that a signal interrupts is repeated', async (t) => {
  const path = fileURLToPath(import.meta.url)
  const file = new RealDisk().openSync(path, 'read')
  t.after(() => file.closeSync())
  const interruption = errnoError('EINTR', 'read', path)
  t.mock.method(fs, 'readSync').mock.mockImplementationOnce(() => {
    throw interruption
  })
  const interrupted = (...given: unknown[]): void => (given.at(-1) as (error: Error) => void)(interruption)
  t.mock.method(fs, 'read').mock.mockImplementationOnce(interrupted as typeof fs.read)
  const [first, second] = [Buffer.alloc(6), Buffer.alloc(6)]
  file.readSync(first, 0)
  await file.read(second, 0)
  assert.deepEqual([String(first), String(second)], ['import', 'import'])
})
