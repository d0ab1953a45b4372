import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { testFolder } from '../../test/harness/test-end.ts'
import { requireCommittedTree } from './source-tree.ts'

it('requireCommittedTree refuses new and changed code, but not changed reports', (t) => {
  if (spawnSync('git', ['--version']).status !== 0) return t.skip('requires git')
  const cwd = testFolder(t)
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost', '-c', 'commit.gpgsign=false']
  const git = (...words: string[]): unknown =>
    execFileSync('git', [...author, ...words], { cwd, stdio: 'pipe' })
  const write = (text: string, ...names: string[]): void => {
    for (const name of names) writeFileSync(join(cwd, name), text)
  }
  git('init')
  mkdirSync(join(cwd, 'docs/performance'), { recursive: true })
  write('old', 'broker.ts', 'README.md', 'docs/performance/kafka.md')
  assert.throws(() => requireCommittedTree(cwd), /Commit or remove: broker\.ts/)
  git('add', '.')
  git('commit', '--message', 'first')
  write('new', 'README.md', 'docs/performance/kafka.md')
  requireCommittedTree(cwd)
  write('new', 'broker.ts')
  assert.throws(() => requireCommittedTree(cwd), /Commit or remove: broker\.ts$/)
})
