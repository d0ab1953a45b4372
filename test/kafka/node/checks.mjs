// What the checks of the two clients for Node.js share.
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { runCheck } from '../../interop/node/checks.mjs'

const CHECK_MS_MAX = 240_000
const SIDE_BY_SIDE = 8

export const ca = readFileSync(process.env.KAFKA_CA, 'utf8')

export function numbered(stem, count) {
  return Array.from({ length: count }, (_, at) => `${stem}${at}`)
}

/** Runs the checks that the arguments name, or all, several at a time. Each gets its name. Then ends the process. */
export async function runTogether(checks) {
  const chosen = process.argv.slice(2)
  const names = Object.keys(checks).filter((name) => chosen.length === 0 || chosen.includes(name))
  process.stdout.write(`@plan ${names.join(' ')}\n`)
  const worker = async () => {
    for (let name = names.shift(); name; name = names.shift())
      await runCheck(name, () => Promise.race([checks[name](name), timeLimit()]))
  }
  await Promise.all(Array.from({ length: SIDE_BY_SIDE }, worker))
  process.stdout.write('', () => process.exit(0))
}

async function timeLimit() {
  await pause(CHECK_MS_MAX)
  throw new Error(`not finished after ${CHECK_MS_MAX} ms`)
}
