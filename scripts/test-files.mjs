// Runs several test files in this process, one after the other. See test.mjs.
import { createHook } from 'node:async_hooks'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { after, afterEach, before, describe } from 'node:test'
import { inspect } from 'node:util'
import { runInThisContext } from 'node:vm'

/** In the name of a test, this moves the test to the tier `sweeps`. */
const SWEEP_TAG = '[sweep]'

const EXIT_MS_MAX = 15_000

const require = createRequire(import.meta.url)
const { it } = require('node:test')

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
  for (const file of files) {
    describe(file, { timeout: fileMsMax }, () => {
      before(() => {
        for (const hook of tracking) hook.disable()
      })
      afterEach(throwUncaught)
      addTests(file, tier)
      if (file === files.at(-1)) after(() => setTimeout(endAnyway, EXIT_MS_MAX, files).unref())
    })
  }
}

/** Adds the tests of a file that belong to the tier. A name pattern would report the others as skipped. */
function addTests(file, tier) {
  // a failure names the file that has called `it`
  const callInFile = runInThisContext('(it, args) => it(...args)', resolve(file))
  const itOfTier = (...args) => args[0].includes(SWEEP_TAG) === (tier === 'sweeps') && callInFile(it, args)
  const isMixed = tier !== 'all' && !isSweepFile(file) && hasTaggedSweep(file)
  require('node:test').it = isMixed ? Object.assign(itOfTier, it) : it
  // updates the named exports, which `syncBuiltinESMExports` does not do for this module
  require('node:test')
  // unlike `import`, this adds the tests before the suite is complete
  require(resolve(file))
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
