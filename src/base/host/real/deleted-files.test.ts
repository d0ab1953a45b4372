import assert from 'node:assert/strict'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { errnoError } from '../errno-error.ts'
import { RealDisk } from './real-disk.ts'

it('the reader of a deleted file is closed off the event loop', (t) => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'ternmq-deleted-'))
  t.after(() => fs.rmSync(dir, { recursive: true }))
  const [disk, path] = [new RealDisk(), join(dir, 'file')]
  fs.writeFileSync(path, 'content')
  const [early, late] = [disk.openSync(path, 'read'), disk.openSync(path, 'read')]
  const [blocking, pooled] = [t.mock.method(fs, 'closeSync'), t.mock.method(fs, 'close')]
  early.closeSync()
  disk.unlinkSync(path)
  late.closeSync()
  assert.deepEqual([blocking.mock.callCount(), pooled.mock.callCount()], [1, 1])
})

it('a file that another machine has deleted is closed without an error', (t) => {
  const file = new RealDisk().openSync(fileURLToPath(import.meta.url), 'read')
  t.mock.method(fs, 'fstatSync', () => {
    throw errnoError('ESTALE', 'fstat', 'file')
  })
  const pooled = t.mock.method(fs, 'close')
  file.closeSync()
  assert.equal(pooled.mock.callCount(), 1)
})
