import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { testFolder } from './test-end.ts'

/** Runs test files with these bodies in processes, as `npm test` does, and returns the report. */
function run(
  t: TestContext,
  tier: string,
  bodies: Record<string, string>,
): { status: number | null; stdout: string } {
  const cwd = testFolder(t)
  mkdirSync(join(cwd, 'dist'))
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }')
  const files = Object.entries(bodies).map(([name, body]) => {
    writeFileSync(join(cwd, `dist/${name}.test.js`), `import { describe, it } from 'node:test'\n${body}`)
    return `dist/${name}.test.js`
  })
  const url = (path: string): string => JSON.stringify(pathToFileURL(resolve(path)))
  writeFileSync(
    join(cwd, 'main.js'),
    `import { runInProcesses } from ${url('scripts/test-processes.mjs')}
    import { summary } from ${url('dist/test/harness/summary.js')}
    const options = { tier: '${tier}' }
    for await (const text of summary(runInProcesses(${JSON.stringify(files)}, options), options)) process.stdout.write(text)`,
  )
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  return spawnSync(process.execPath, ['main.js'], { cwd, encoding: 'utf8', env, timeout: 120_000 })
}

describe('the runner of test files', () => {
  // in parts, because the whole tag would put this file into the tier of sweeps
  const tag = `[${'sweep'}]`

  it('prints the cause and the output of a failure, and only counts the other tests', (t) => {
    const { status, stdout } = run(t, 'default', {
      good: `it('quiet', () => console.log('noise')); it('later', { skip: true }); it('${tag}', () => { throw 1 })`,
      bad: `describe('${tag}', () => it('a', () => { throw 1 }))
      describe('log', () => it('keeps all', () => { console.log('hint'); throw new Error('lost 7') }))`,
    })
    assert.equal(status, 1)
    assert.match(
      stdout,
      /✖ src\/bad.test.ts\n {2}log > keeps all\n {4}Error: lost 7\n.*hint\n.*npm test .* src\/bad.test.ts\n/s,
    )
    assert.doesNotMatch(stdout, /noise|quiet/)
    assert.match(stdout, /\d\.\d {2}src\/good.test.ts\n.*\n1 passed, 1 failed, 1 skipped\n$/s)
  })

  it('runs only the tagged tests and suites as sweeps', (t) => {
    const { status, stdout } = run(t, 'sweeps', {
      mixed: `describe('c ${tag}', () => describe('d', () => it('e', () => {})))
      it('a', () => { throw 1 }); it('b ${tag}', () => {})`,
    })
    assert.equal(status, 0)
    assert.match(stdout, /\n2 passed, 0 failed, 0 skipped\n$/)
  })

  it('fails if a process ends before its files, also with the exit code 0', (t) => {
    const { status, stdout } = run(t, 'default', { short: `it('ends', () => process.exit(0))` })
    assert.equal(status, 1)
    assert.match(stdout, /✖ src\/short.test.ts: the process ended before.* 1 failed, 0 skipped\n$/s)
  })
})
