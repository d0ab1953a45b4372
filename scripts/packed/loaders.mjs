// Loads the installed package with `import` and `require`, in programs and in test runners.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { runIn } from './run.mjs'

const JEST = ['node_modules/jest/bin/jest.js', '--runInBand', '--testTimeout=60000']

/** Checks that `import` and `require` of these entry points return the same classes. */
export async function checkOneCopy(cwd, runtime, entryPoints) {
  await runIn(cwd, [runtime, addFixture(cwd, 'one-copy.mjs'), ...entryPoints])
}

export async function checkNodeTest({ cwd }) {
  cpSync('dist/examples/testing', cwd, { recursive: true })
  await runIn(cwd, ['node', '--test', 'reminder.test.js'])
}

export async function checkVitest({ cwd }) {
  writeFileSync(join(cwd, 'unpaid.test.js'), manualsExample())
  await runIn(cwd, ['vitest', 'run'])
}

/** Jest's default mode, which loads only CommonJS, and its mode for ES modules. */
export async function checkJest({ cwd }) {
  await runIn(cwd, ['node', ...JEST, addFixture(cwd, 'required.test.cjs')])
  writeFileSync(join(cwd, 'unpaid.test.js'), manualsExample().replace(/^import .* from 'vitest'.*\n/, ''))
  await runIn(cwd, ['node', '--experimental-vm-modules', ...JEST, 'unpaid.test.js'])
}

function manualsExample() {
  const page = readFileSync('docs/start/testing.md', 'utf8')
  const [, code] = /^```js\n(import [^\n]* from 'vitest'[^`]*)^```$/m.exec(page) ?? []
  return code ?? assert.fail('the page on testing has no example for vitest and jest')
}

function addFixture(cwd, name) {
  cpSync(new URL(`fixtures/${name}`, import.meta.url), join(cwd, name))
  return name
}
