// Shared by the test programs in Node.js. They run their checks one after the other and report to
// the runner (runner/program.mjs) in lines that begin with @.
import { createInterface } from 'node:readline'
import * as polling from '#ternmq/test/harness/eventually.ts'

const CHECK_MS_MAX = 120_000

export function until(isSo) {
  return polling.until(isSo, { withinMs: CHECK_MS_MAX, everyMs: 20 })
}

const responses = createInterface({ input: process.stdin })[Symbol.asyncIterator]()

/** Makes the runner restart the target: `restart` after a clean stop, `kill` after kill -9. */
export async function controlTarget(what) {
  process.stdout.write(`@${what}\n`)
  for (;;) {
    const { value = '@failed no response' } = await responses.next()
    if (value === '@done') return
    if (value.startsWith('@failed')) throw new Error(value)
  }
}

/**
 * Runs checks in order.
 * @param checks functions by name
 * @param chosen names of the checks to run. Default: all
 */
export async function runChecks(checks, chosen) {
  const names = Object.keys(checks).filter((name) => chosen.length === 0 || chosen.includes(name))
  process.stdout.write(`@plan ${names.join(' ')}\n`)
  for (const name of names) await runCheck(name, () => checks[name]())
}

/** Runs one planned check, and reports its result. */
export async function runCheck(name, check) {
  const startMs = Date.now()
  try {
    await check()
    process.stdout.write(`@ok ${name} ${Date.now() - startMs}\n`)
  } catch (error) {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
    process.stdout.write(`@not-ok ${name} ${text.replaceAll('\n', ' | ')}\n`)
  }
}
