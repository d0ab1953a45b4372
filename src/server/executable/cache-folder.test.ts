import assert from 'node:assert/strict'
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { cacheFolderCandidates, fillFirstUsableFolder } from './cache-folder.ts'

function folderWith(t: TestContext, mode: number): string {
  const parent = realpathSync(mkdtempSync(join(tmpdir(), 'ternmq-places-')))
  t.after(() => rmSync(parent, { recursive: true }))
  const folder = join(parent, 'folder')
  mkdirSync(folder)
  chmodSync(folder, mode)
  return folder
}

const chosen = (...places: string[]): string => fillFirstUsableFolder(places, 'v', () => undefined)

describe('the cache of the executable', { skip: process.platform === 'win32' }, () => {
  it('is only in the chosen place, if there is one', () => {
    assert.deepEqual(cacheFolderCandidates({ TERNMQ_CACHE_DIR: '/a', XDG_CACHE_HOME: '/b' }), ['/a'])
    assert.equal(cacheFolderCandidates({ XDG_CACHE_HOME: '/b' })[0], '/b/ternmq')
  })

  it('can be a private folder in one like /tmp', (t) => {
    const place = join(folderWith(t, 0o1777), 'own')
    assert.equal(chosen(place), `${place}/v`)
    assert.equal(statSync(place).mode & 0o777, 0o700)
  })

  it('is not where others can write or rename, also behind a link', (t) => {
    const [open, own] = [folderWith(t, 0o777), folderWith(t, 0o700)]
    symlinkSync(open, join(own, 'link'))
    for (const place of [
      open,
      join(open, 'below'),
      join(own, 'link'),
      folderWith(t, 0o770),
      folderWith(t, 0o1777),
    ]) {
      assert.throws(() => chosen(place), /other users can write to .*Set TERNMQ_CACHE_DIR/)
      assert.equal(chosen(place, own), `${own}/v`)
    }
  })

  it("is not in another user's folder", { skip: process.geteuid?.() !== 0 }, (t) => {
    const place = folderWith(t, 0o755)
    chownSync(place, 12_345, 12_345)
    assert.throws(() => chosen(place), /belongs to another user/)
  })
})
