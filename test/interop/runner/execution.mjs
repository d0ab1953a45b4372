// Runs suites in a temporary folder, reports their results, and stops all that they have started.
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { print, runSuite } from '#ternmq/test/harness/report.ts'
import { list } from './choice.mjs'
import { killAll } from './processes.mjs'
import { killTargets, storeDirs } from './targets.mjs'

const RUN_MS_MAX = 60 * 60_000

/**
 * @param name start of the folder's name
 * @param prepare checks the tools and builds the programs. It gets a folder for its logs
 * @param more what each suite gets besides the common options
 * @returns exit code: 2 if the suites could not run. Otherwise `node:test` sets it
 */
export async function execute({ name, options, chosen, prepare, more }) {
  const dir = await mkdtemp(join(tmpdir(), `${name}-`))
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => endEarly(signal, dir))
  process.on('uncaughtException', (error) => endEarly(`an error of the runner: ${error.stack}`, dir))
  setTimeout(() => endEarly(`the time limit of ${RUN_MS_MAX} ms`, dir), RUN_MS_MAX).unref()
  try {
    await prepare(dir)
  } catch (error) {
    print(`${error.message}\nlogs: ${dir}`)
    await killAll()
    return 2
  }
  await runSuite(name, async (report) => {
    const given = {
      kind: options.target,
      checks: list(options.check),
      isShort: options.short,
      report,
      ...more,
    }
    try {
      await runSuites(chosen, Number(options.jobs), (suite) => runOne(suite, dir, given))
    } finally {
      await Promise.all([killAll(), killTargets()])
      await cleanUp(dir, report, options.keep)
    }
  })
  return process.exitCode
}

/**
 * Runs `--jobs` suites at a time, each with its own target, ports and directory. Unless that is 1, those that
 * mostly wait run beside them, one after the other.
 */
async function runSuites(chosen, jobs, run) {
  const beside = chosen.filter(({ mostlyWaits }) => mostlyWaits && jobs > 1)
  const others = chosen.filter((suite) => !beside.includes(suite))
  const worker = async (waiting) => {
    for (let suite = waiting.shift(); suite; suite = waiting.shift()) await run(suite)
  }
  await Promise.all([...Array(jobs).fill(others), beside].map(worker))
}

async function runOne(suite, runDir, given) {
  const dir = join(runDir, suite.name)
  await mkdir(dir)
  const started = Date.now()
  try {
    await suite.run({ name: suite.name, dir, ...given })
  } catch (error) {
    given.report.fail(`${suite.name} target`, error.message)
  }
  print(`# ${suite.name}: ${Math.round((Date.now() - started) / 1000)} s`)
}

/** Deletes the stores. Keeps the logs if a check failed. */
async function cleanUp(dir, report, keeps) {
  if (keeps) return print(`kept: ${dir}`)
  if (!report.hasFailed) return rm(dir, { recursive: true })
  for (const storeDir of storeDirs) await rm(storeDir, { recursive: true, force: true })
  print(`logs: ${dir}`)
}

async function endEarly(why, dir) {
  print(`stopped by ${why}; logs: ${dir}`)
  await killAll()
  process.exit(1)
}
