// Runs several test files in this process, one after the other. See test-processes.mjs.
import { createHook } from 'node:async_hooks'
import { appendFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { runInThisContext } from 'node:vm'
import { cpuSeconds } from './cpu-seconds.mjs'
import { isSweepFile, SWEEP_TAG } from './test-tiers.mjs'

const EXIT_MS_MAX = 15_000

const require = createRequire(import.meta.url)
// not imported, because the first import fixes the exports that test files get
const api = require('node:test')
const { after, afterEach, before, beforeEach, describe, it } = api

/** The file whose tests are being added. */
let loading = ''

/** Makes a suite of each file, so that its hooks apply to its own tests only. */
export function runFiles(files, { tier, costsPath, fileMsMax = Number.POSITIVE_INFINITY }) {
  // The first call of node:test enables an async hook, which maps each promise to its test. That makes tests
  // with a virtual clock several times slower. The map is needed only while the suites are built.
  const tracking = hooksEnabledBy(() => before(() => undefined))
  const throwUncaught = watchUncaught()
  if (tier !== 'all') Object.assign(api, apiOfTier(tier))
  for (const file of files) {
    describe(file, { timeout: fileMsMax }, () => {
      before(() => {
        for (const hook of tracking) hook.disable()
      })
      recordCost(file, costsPath)
      beforeEach(forgetAfterUse)
      afterEach(throwUncaught)
      loading = file
      // unlike `import`, this adds the tests before the suite is complete
      require(resolve(file))
      if (file === files.at(-1)) after(() => setTimeout(endAnyway, EXIT_MS_MAX, files).unref())
    })
  }
}

/** Appends the CPU time of the current suite and of its tests to `path`, as one line of JSON. */
function recordCost(file, path) {
  const starts = new Map()
  const tests = []
  before(() => void starts.set(file, cpuSeconds()))
  beforeEach((t) => void starts.set(t, cpuSeconds()))
  afterEach((t) => void tests.push({ name: t.name, seconds: cpuSeconds() - starts.get(t) }))
  after(() => {
    appendFileSync(path, `${JSON.stringify({ file, seconds: cpuSeconds() - starts.get(file), tests })}\n`)
    starts.clear()
  })
}

/** node:test keeps the hooks of all tests, and with them their servers and disks. That slows each garbage collection. */
function forgetAfterUse(t) {
  const add = t.after.bind(t)
  t.after = (hook, options) => {
    const hooks = [hook]
    add((...args) => hooks.pop()(...args), options)
  }
}

/** An `it` and a `describe` that leave out the tests of other tiers. A name pattern would report them as skipped. */
function apiOfTier(tier) {
  let isInSweep = false
  const isSweep = (name) => isInSweep || isSweepFile(loading) || name.includes(SWEEP_TAG)
  // a failure names the file of the caller
  const call = (add, args) => runInThisContext('(add, args) => add(...args)', resolve(loading))(add, args)
  const addTest = (...args) => (isSweep(args[0]) === (tier === 'sweeps') ? call(it, args) : undefined)
  const addSuite = (...args) => {
    if (isSweep(args[0]) && tier !== 'sweeps') return
    const outer = isInSweep
    isInSweep = isSweep(args[0])
    call(describe, args)
    isInSweep = outer
  }
  return { it: Object.assign(addTest, it), describe: Object.assign(addSuite, describe) }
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
