// Runs several test files in this process, one after the other. See test.mjs.
import { createHook } from 'node:async_hooks'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { runInThisContext } from 'node:vm'

/** In the name of a test, this moves the test to the tier `sweeps`. */
const SWEEP_TAG = '[sweep]'

const EXIT_MS_MAX = 15_000

const require = createRequire(import.meta.url)
// not imported, because the first import fixes the exports that test files get
const api = require('node:test')
const { after, afterEach, before, describe, it } = api

/** The file whose tests are being added. */
let loading = ''

/** Whether all tests of the file are sweeps. */
export function isSweepFile(file) {
  return file.endsWith('.sweep.test.js')
}

export function hasTaggedSweep(file) {
  return readFileSync(file, 'utf8').includes(SWEEP_TAG)
}

/** Makes a suite of each file, so that its hooks apply to its own tests only. */
export function runFiles(files, { tier, fileMsMax = Number.POSITIVE_INFINITY }) {
  // The first call of node:test enables an async hook, which maps each promise to its test. That makes tests
  // with a virtual clock several times slower. The map is needed only while the suites are built.
  const tracking = hooksEnabledBy(() => before(() => undefined))
  const throwUncaught = watchUncaught()
  if (tier !== 'all' && files.some(hasTaggedSweep)) api.it = itOfTier(tier)
  for (const file of files) {
    describe(file, { timeout: fileMsMax }, () => {
      before(() => {
        for (const hook of tracking) hook.disable()
      })
      afterEach(throwUncaught)
      loading = file
      // unlike `import`, this adds the tests before the suite is complete
      require(resolve(file))
      if (file === files.at(-1)) after(() => setTimeout(endAnyway, EXIT_MS_MAX, files).unref())
    })
  }
}

/** An `it` that leaves out the tests of other tiers. A name pattern would report them as skipped. */
function itOfTier(tier) {
  const add = (name, ...rest) => {
    const isSweep = isSweepFile(loading) || name.includes(SWEEP_TAG)
    if (isSweep !== (tier === 'sweeps')) return undefined
    // a failure names the file of the caller
    return runInThisContext('(it, args) => it(...args)', resolve(loading))(it, [name, ...rest])
  }
  return Object.assign(add, it)
}

function hooksEnabledBy(run) {
  const prototype = Object.getPrototypeOf(createHook({}))
  const { enable } = prototype
  const hooks = []
  prototype.enable = function () {
    hooks.push(this)
    return enable.call(this)
  }
  run()
  prototype.enable = enable
  return hooks
}

/**
 * Without its async hook, node:test fails the process for an uncaught error, but names no test and no stack.
 * @returns a function that throws the first uncaught error since its last call
 */
function watchUncaught() {
  const errors = []
  for (const event of ['uncaughtException', 'unhandledRejection']) {
    process.on(event, (error) => {
      errors.push(error)
      process.exitCode = 1
      // at once, because the test may never end
      process.stderr.write(`${event}: ${inspect(error)}\n`)
    })
  }
  return () => {
    if (errors.length > 0) throw errors.splice(0)[0]
  }
}

/** A timer or socket that a test has left open would stop the whole run without a word. */
function endAnyway(files) {
  const open = process.getActiveResourcesInfo().filter((kind) => kind !== 'PipeWrap')
  process.stderr.write(
    `Warning: a test has left ${open.join(', ')} open. Run these files alone: ${files.join(' ')}\n`,
  )
  process.exit()
}
