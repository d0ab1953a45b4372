// Builds, lints, and runs the tests of the folders that a change touches. test/harness/test-choice.ts has the rules.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { readArguments, refuse } from './arguments.mjs'
import { cpuSeconds } from './cpu-seconds.mjs'

const HELP = `npm run check -- [options] [PATH...]
  PATH        checks these files or folders instead of the change
  --base REV  the change is the working tree and the commits that REV lacks. Default: the upstream branch, or main
  --list      prints the chosen tests instead of running them
`

const SEED_COUNT = 2

const { values, positionals } = readArguments(
  { base: { type: 'string' }, list: { type: 'boolean' }, help: { type: 'boolean' } },
  HELP,
)
if (values.help) process.stdout.write(HELP)
else process.exitCode = await main()

async function main() {
  const paths = positionals.length > 0 ? positionals.map(givenPath) : changedPaths()
  if (paths.length === 0) {
    print('Nothing has changed. To check earlier commits or a folder, give --base REV or a path.')
    return 0
  }
  // the build also checks the types
  if (spawnSync(process.execPath, ['scripts/build.mjs'], { stdio: 'inherit' }).status !== 0) return 1
  const steps = await stepsFor(paths)
  if (values.list) return 0
  const failed = (await Promise.all([runInOrder(lintSteps(paths)), runInOrder(steps)])).flat()
  print(`\ncheck: ${Math.round(process.uptime())} s, ${Math.round(cpuSeconds())} CPU seconds`)
  print(failed.length === 0 ? 'check passed' : `check failed: ${failed.join(', ')}`)
  return failed.length === 0 ? 0 : 1
}

function givenPath(path) {
  // npm runs this in the root
  const name = relative('.', resolve(process.env.INIT_CWD ?? '.', path)).replaceAll('\\', '/')
  const isInside = existsSync(name) && !name.startsWith('..')
  return isInside ? name : refuse(`${path} is no file or folder below the root of the repository`)
}

function changedPaths() {
  const isKnown = (name) =>
    spawnSync('git', ['rev-parse', '--verify', '--quiet', `${name}^{commit}`]).status === 0
  const base = (values.base ? [values.base] : ['@{upstream}', 'main', 'origin/main', 'HEAD']).find(isKnown)
  if (!base) refuse(`git does not know the commit ${values.base ?? 'HEAD'}. Give --base REV or a path`)
  const paths = [
    ...gitPaths('diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--'),
    ...gitPaths('ls-files', '-z', '--others', '--exclude-standard'),
  ]
  print(`Files changed since ${base}: ${paths.length}`)
  return paths
}

function gitPaths(...words) {
  return execFileSync('git', words, { encoding: 'utf8' }).split('\0').slice(0, -1)
}

/** Prints the choice, and returns its commands. */
async function stepsFor(paths) {
  // these need the build
  const { chooseTests } = await import('#ternmq/test/harness/test-choice.ts')
  const { sourceOf } = await import('#ternmq/test/harness/summary.ts')
  const { compiledTests, isSweepFile, TIERS } = await import('./test-tiers.mjs')
  const compiled = new Map(compiledTests().map((file) => [sourceOf(file), file]))
  const choices = chooseTests(paths, [...compiled.keys()])
  const filesOf = (choice) =>
    choice.files.filter((file) => choice.hasSweeps || !isSweepFile(compiled.get(file)))
  for (const choice of choices) {
    print(`  ${choice.reason} (files: ${filesOf(choice).length})`)
    if (values.list) for (const file of filesOf(choice)) print(`      ${file}`)
  }
  const tests = (name, tier, some) => {
    const files = [...new Set(some.flatMap(filesOf))].map((file) => compiled.get(file)).filter(TIERS[tier])
    return files.length > 0 ? [{ name, words: ['scripts/test.mjs', '--tier', tier, ...files] }] : []
  }
  const names = choices.flatMap((choice) => choice.names ?? [])
  return [
    ...tests('tests', 'default', choices),
    ...tests(
      'sweeps',
      'sweeps',
      choices.filter(({ hasSweeps }) => hasSweeps),
    ),
    ...(await seedSteps(new Set(names.filter((name) => existsSync(`test/simulation/${name}`))))),
  ]
}

async function seedSteps(names) {
  if (names.size === 0) return []
  const { scheduleKinds } = await import('#ternmq/test/simulation/schedule-kinds.ts')
  const kinds = scheduleKinds.map(({ name }) => name).filter((name) => names.has(name))
  if (kinds.length === 0) return []
  print(`  ${SEED_COUNT} seeds of the simulation of ${kinds.join(', ')}`)
  const options = ['--only', kinds.join(','), '--count', String(SEED_COUNT), '--threads', '1']
  return [{ name: 'simulation', words: ['dist/test/simulation/run.js', ...options] }]
}

/** What `npm run lint` checks besides the build. Biome needs less than half of the time for a few files. */
function lintSteps(paths) {
  const present = paths.filter((path) => existsSync(path))
  const linted = present.length === 0 || present.includes('biome.json') ? ['.'] : present
  return [
    {
      name: 'biome',
      words: ['node_modules/@biomejs/biome/bin/biome', 'check', '--no-errors-on-unmatched', ...linted],
    },
    { name: 'types of the dashboard', words: ['node_modules/typescript/bin/tsc', '-p', 'dashboard'] },
    { name: 'knip', words: ['node_modules/knip/bin/knip.js'] },
  ]
}

/** Prints the output of each step at its end. Returns the names of those that have failed. */
async function runInOrder(steps) {
  const failed = []
  for (const { name, words } of steps) {
    const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'pipe'] })
    const output = []
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (bytes) => output.push(bytes))
    const [code] = await once(child, 'close')
    print(`\n${code === 0 ? '✔' : '✖'} ${name}\n${Buffer.concat(output)}`.trimEnd())
    if (code !== 0) failed.push(name)
  }
  return failed
}

function print(line) {
  process.stdout.write(`${line}\n`)
}
