import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { crc32 } from 'node:zlib'
import { type Archive, unpack } from './unpack.ts'

const TEXTS = {
  'main.js': 'main',
  empty: '',
  'a/b/large': 'x'.repeat(300_000),
  kept: 'kept',
  link: 'link',
  gone: 'gone',
}

const archive: Archive = {
  files: Object.entries(TEXTS).map(([path, text]) => [path, text.length, crc32(text)]),
  content: Buffer.from(Object.values(TEXTS).join('')),
}

function folderOf(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'ternmq-unpack-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}

describe('unpack', () => {
  it('replaces only what is missing or damaged', (t) => {
    const folder = folderOf(t)
    const at = (path: string): string => join(folder, path)
    unpack(archive, folder)
    const { ino } = statSync(at('kept'))
    writeFileSync(at('main.js'), 'ma')
    writeFileSync(at('a/b/large'), `${'x'.repeat(299_999)}y`)
    for (const path of ['gone', 'link']) rmSync(at(path))
    symlinkSync('kept', at('link'))
    unpack(archive, folder)
    for (const [path, text] of Object.entries(TEXTS)) assert.ok(readFileSync(at(path), 'utf8') === text, path)
    assert.equal(statSync(at('kept')).ino, ino)
    assert.deepEqual(readdirSync(folder).sort(), ['a', 'empty', 'gone', 'kept', 'link', 'main.js'])
  })

  it('writes no file of a damaged archive', (t) => {
    const folder = folderOf(t)
    const content = Buffer.from(archive.content).fill(0, 0, 1)
    assert.throws(() => unpack({ ...archive, content }, folder), /main.js is damaged in the executable/)
    assert.deepEqual(readdirSync(folder), [])
  })
})
