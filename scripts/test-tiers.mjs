// Which compiled test files belong to which tier. See test/harness/README.md.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { sourceOf } from '#ternmq/test/harness/summary.ts'

/** In the name of a test or a suite, this moves it to the tier `sweeps`. */
export const SWEEP_TAG = '[sweep]'

/** The files with the longest sweeps. */
const LONGEST = [
  'broker/retention/carrying/part-migration',
  'modules/rocketmq/model/pop/pop-crash',
  'broker/topics/producers/producers-model',
  'broker/retention/reclaim-crashes.sweep',
  'modules/rocketmq/model/transaction/transaction-crash',
  'modules/kafka/gateway/slots/slots',
  'store/recovery/crash-points.sweep',
  'store/recovery/crash-points-troubled.sweep',
  'store/recovery/crash-recovery.sweep',
  'store/store-model.sweep',
  'test/crash/crash.sweep',
  'test/e2e/amqp/move-faults.sweep',
  'test/e2e/machines.sweep',
  'test/e2e/raft-hand-over',
  'test/e2e/request-memory/request-memory.sweep',
  'test/e2e/scaling',
  'test/simulation/catalogue/broken-link.sweep',
  'test/simulation/matrix/repair.sweep',
  'test/simulation/replication/sorted-queues',
  'test/simulation/simulation.sweep',
  'test/suite-commands.sweep',
].map((name) => join('dist', `${name}.test.js`))

export const TIERS = {
  unit: (file) => !isSweepFile(file) && isUnit(file),
  default: (file) => !isSweepFile(file),
  sweeps: hasSweep,
  long: (file) => LONGEST.includes(file),
  all: () => true,
}

/** @throws Error if a file of the tier `long` was moved or has no sweeps any more */
export function compiledTests() {
  const files = readdirSync('dist', { recursive: true })
    .filter((name) => name.endsWith('.test.js'))
    .map((name) => join('dist', name))
  const stale = LONGEST.find((file) => !files.includes(file) || !hasSweep(file))
  if (stale) throw new Error(`LONGEST in scripts/test-tiers.mjs names ${stale}, which is no file with sweeps`)
  return files.sort()
}

/** Unit tests are those of src/. */
export function isUnit(file) {
  return sourceOf(file).startsWith('src/')
}

/** Whether all tests of the file are sweeps. */
export function isSweepFile(file) {
  return file.endsWith('.sweep.test.js')
}

function hasSweep(file) {
  return isSweepFile(file) || readFileSync(file, 'utf8').includes(SWEEP_TAG)
}
