import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { builtinModules } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { codeCacheOf, loadBundle } from './bundled-program.ts'

it('a code cache is used only if neither it nor its bundle has changed', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-bundle-'))
  t.after(() => rmSync(dir, { recursive: true }))
  const [bundle, cache] = [pathToFileURL(join(dir, 'a.cjs')), join(dir, 'a.cache')]
  const write = (word: string): void =>
    writeFileSync(bundle, `(function (require, module) { module.exports = '${word}' })`)
  write('old')
  const whole = codeCacheOf(bundle, loadBundle(bundle).script)
  writeFileSync(cache, whole)
  assert.equal(loadBundle(bundle).script.cachedDataRejected, false)
  for (const damaged of [whole.subarray(0, 2), readFileSync(cache).fill(0xff, 100, 104)]) {
    writeFileSync(cache, damaged)
    assert.equal(loadBundle(bundle).script.cachedDataRejected, undefined)
  }
  writeFileSync(cache, whole)
  write('new')
  assert.equal(loadBundle(bundle).exports, 'new')
})

it('the bundles have no lazy module of the store or the broker', () => {
  for (const name of ['program/server', 'entry-points/broker']) {
    const code = readFileSync(new URL(`../${name}.cjs`, import.meta.url), 'latin1').replace(/\\?\n/g, '')
    const lazyFolders = new Set(Array.from(code.matchAll(/__esm\(\{"dist\/(\w+)/g), ([, folder]) => folder))
    assert.deepEqual(
      ['security', 'store', 'broker'].filter((folder) => lazyFolders.has(folder)),
      ['security'],
      name,
    )
  }
})

it('the modules of Node.js that the server imports are loaded before the flags of V8 change [sweep]', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-bundle-'))
  t.after(() => rmSync(dir, { recursive: true }))
  const watch = join(dir, 'watch.cjs')
  writeFileSync(
    watch,
    `require('node:v8').setFlagsFromString = () => {
      const { length } = process.moduleLoadList
      process.on('exit', () => require('node:fs').writeFileSync('late', process.moduleLoadList.slice(length).join()))
    }`,
  )
  const main = fileURLToPath(new URL('../program/main.js', import.meta.url))
  const args = ['--require', watch, main, 'start', '--print-config', '--store-path-root-dir', dir]
  assert.equal(spawnSync(process.execPath, args, { cwd: dir, env: {} }).status, 0)
  const late = readFileSync(join(dir, 'late'), 'utf8').split(',')
  assert.deepEqual(
    builtinModules.filter((name) => late.includes(`NativeModule ${name}`)),
    [],
  )
})
