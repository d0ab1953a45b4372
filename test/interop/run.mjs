// The interop suite: runs official clients from the package registries against a broker. See
// README.md.
import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { buildAll, checkTools } from './runner/build.mjs'
import { lies } from './runner/lies.mjs'
import { killAll } from './runner/processes.mjs'
import { print, Report } from './runner/report.mjs'
import { suites, variants } from './runner/suites.mjs'
import { storeDirs, targetKinds } from './runner/targets.mjs'

const RUN_MS_MAX = 60 * 60_000

const help = `npm run test:interop -- [options]
  --target KIND    ${targetKinds.join(' or ')} (default: ternmq)
  --only a,b       run only these suites
  --check a,b      run only these checks
  --short          leave out the variants of other suites, and stores that were stopped cleanly; CI does
  --jobs N         number of suites that run at the same time (default: 2)
  --lie NAME       put a proxy with this error in front of the target, to see which checks detect it
  --record         write the output of mqadmin to the transcripts instead of comparing it;
                   with --target rocketmq, also write the calls of gRPC suites to test/vectors/grpc
  --keep           keep all files

Suites: ${suites.map(({ name }) => name).join(' ')}
Variants: ${variants.join(' ')}
Errors for --lie: ${Object.keys(lies).join(' ')}
Exit code: 0 all passed, 1 some failed, 2 the suite could not run.
`

const options = optionsOf(process.argv.slice(2))
if (options?.help) process.stdout.write(help)
else process.exitCode = options ? await main() : 2

/** @returns undefined after a wrong option, which is reported */
function optionsOf(args) {
  try {
    return parseArgs({
      args,
      options: {
        target: { type: 'string', default: 'ternmq' },
        only: { type: 'string', default: '' },
        check: { type: 'string', default: '' },
        short: { type: 'boolean', default: false },
        jobs: { type: 'string', default: '2' },
        lie: { type: 'string' },
        record: { type: 'boolean', default: false },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
    }).values
  } catch (error) {
    refuse(`${error.message.split('. ')[0]}. Options: npm run test:interop -- --help`)
    return undefined
  }
}

function refuse(problem) {
  process.stderr.write(`${problem}\n`)
}

/** @returns exit code: 0 if all checks passed, 1 if a check failed, 2 if the suite could not run */
async function main() {
  const chosen = choose()
  if (!chosen) return 2
  const dir = await mkdtemp(join(tmpdir(), 'interop-'))
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => endEarly(signal, dir))
  process.on('uncaughtException', (error) => endEarly(`an error of the runner: ${error.stack}`, dir))
  const limit = setTimeout(() => endEarly(`the time limit of ${RUN_MS_MAX} ms`, dir), RUN_MS_MAX)
  const report = new Report()
  try {
    await checkTools()
    await buildAll(dir)
    await runSuites(chosen, dir, report)
  } catch (error) {
    print(error.message)
    return 2
  } finally {
    clearTimeout(limit)
    await killAll()
    await cleanUp(dir, report)
  }
  report.close()
  return report.failedCount === 0 && report.passedCount > 0 ? 0 : 1
}

/** @returns the suites to run; undefined if an option is wrong, which is reported */
function choose() {
  const wanted = list(options.only)
  const chosen = suites.filter(({ name, isOptional }) =>
    wanted.length === 0 ? !isOptional && !(options.short && variants.includes(name)) : wanted.includes(name),
  )
  const checks = list(options.check)
  const checkNames = [...new Set(chosen.flatMap(({ names }) => names()))]
  const problem =
    unknownName('--target', [options.target], targetKinds) ??
    unknownName(
      '--only',
      wanted,
      suites.map(({ name }) => name),
    ) ??
    unknownName('--check', checks, checkNames) ??
    unknownName('--lie', options.lie === undefined ? [] : [options.lie], Object.keys(lies)) ??
    (/^[1-9]\d*$/.test(options.jobs) ? undefined : `--jobs ${options.jobs} is not a number of suites.`)
  if (problem === undefined)
    return chosen.filter(({ names }) => checks.length === 0 || names().some((name) => checks.includes(name)))
  refuse(problem)
  return undefined
}

/** The first of these names that does not exist, as a message with those that do. */
function unknownName(option, given, known) {
  const unknown = given.find((name) => !known.includes(name))
  if (unknown === undefined) return undefined
  if (known.length === 0) return `${option} ${unknown}: the chosen suites have no checks to choose from.`
  return `${option}: there is no ${unknown}. Names: ${known.join(' ')}`
}

function list(text) {
  return text.split(',').filter(Boolean)
}

/**
 * Runs `--jobs` suites at a time, each with its own target, ports and directory. Unless that is 1, those that
 * mostly wait run beside them, one after the other.
 */
async function runSuites(chosen, runDir, report) {
  const jobs = Number(options.jobs)
  const beside = chosen.filter(({ mostlyWaits }) => mostlyWaits && jobs > 1)
  const others = chosen.filter((suite) => !beside.includes(suite))
  const worker = async (waiting) => {
    for (let suite = waiting.shift(); suite; suite = waiting.shift()) await runSuite(suite, runDir, report)
  }
  await Promise.all([...Array(jobs).fill(others), beside].map(worker))
}

async function runSuite(suite, runDir, report) {
  const dir = join(runDir, suite.name)
  await mkdir(dir)
  const started = Date.now()
  try {
    const checks = list(options.check)
    await suite.run({
      name: suite.name,
      dir,
      kind: options.target,
      lie: options.lie,
      checks,
      report,
      record: options.record,
      isShort: options.short,
    })
  } catch (error) {
    report.notOk(suite.name, 'target', error.message)
  }
  print(`# ${suite.name}: ${Math.round((Date.now() - started) / 1000)} s`)
}

/** Deletes the stores. Keeps the logs if a check failed. */
async function cleanUp(dir, report) {
  if (options.keep) return print(`kept: ${dir}`)
  if (report.failedCount === 0) return rm(dir, { recursive: true })
  for (const storeDir of storeDirs) await rm(storeDir, { recursive: true, force: true })
  print(`logs: ${dir}`)
}

async function endEarly(why, dir) {
  print(`stopped by ${why}; logs: ${dir}`)
  await killAll()
  process.exit(1)
}
