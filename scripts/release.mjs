// `npm run release` writes the files of a release into release/ (docs/internals/releasing.md).
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { parse } from 'yaml'
import { writeChecksums } from './checksums.mjs'
import { suffixOf, TARGETS } from './executable/node-binaries.mjs'
import { fail, outputOf } from './tool.mjs'

const CHART = 'deploy/helm/ternmq'

const help = `npm run release -- [--tag vVERSION] [--check]
Replaces release/ with the npm tarball, the executables, the Helm chart and their checksums.
  --tag vVERSION    refuses if the files have another version
  --check           builds in a temporary folder instead, and also runs sha256sum on it
Requires Linux or macOS, Helm, tar and the npm registry.`

const options = optionsOf(process.argv.slice(2))
const jsonIn = (file) => JSON.parse(readFileSync(file, 'utf8'))
const { name, version } = jsonIn('package.json')

if (options.help) process.stdout.write(`${help}\n`)
else {
  const work = mkdtempSync(join(tmpdir(), 'ternmq-release-'))
  const folder = options.check ? join(work, 'release') : resolve('release')
  rmSync(folder, { recursive: true, force: true })
  process.once('exit', (code) => {
    for (const each of code === 0 ? [work] : [work, folder]) rmSync(each, { recursive: true, force: true })
  })
  requireOneVersion()
  outputOf('helm', ['version'])
  for (const tool of ['npm', 'tar', ...(options.check ? ['sha256sum'] : [])]) outputOf(tool, ['--version'])
  writeRelease(folder, work)
}

function optionsOf(args) {
  const known = { tag: { type: 'string' }, check: { type: 'boolean' }, help: { type: 'boolean' } }
  try {
    return parseArgs({ args, options: known }).values
  } catch (error) {
    return fail(`${error.message}\n${help}`, 2)
  }
}

function requireOneVersion() {
  const chart = parse(readFileSync(`${CHART}/Chart.yaml`, 'utf8'))
  const wrong = [
    ['the version in package-lock.json', version, jsonIn('package-lock.json').version],
    [`the version in ${CHART}/Chart.yaml`, version, chart.version],
    [`the appVersion in ${CHART}/Chart.yaml`, version, chart.appVersion],
    ['the tag', `v${version}`, options.tag ?? `v${version}`],
  ].flatMap(([what, wanted, found]) => (found === wanted ? [] : [`${what} must be ${wanted}, got ${found}`]))
  if (wrong.length > 0) fail(`package.json has the version ${version}, so ${wrong.join('; ')}`)
}

function writeRelease(folder, work) {
  const pathOf = (ending) => join(folder, `${name}-${version}${ending}`)
  const executableOf = (target) => pathOf(`-${target}${suffixOf(target)}`)
  outputOf(process.execPath, ['scripts/build.mjs'])
  mkdirSync(folder)

  outputOf('npm', ['pack', '--ignore-scripts', '--loglevel=error', '--pack-destination', folder])
  requireProgramVersion(installedProgram(pathOf('.tgz'), work), work)

  // Helm gives the chart the name of the npm tarball
  outputOf('helm', ['package', CHART, '--destination', work])
  copyFileSync(join(work, `${name}-${version}.tgz`), pathOf('-chart.tgz'))

  for (const target of Object.keys(TARGETS)) {
    process.stderr.write(`Building the executable for ${target}.\n`)
    outputOf(process.execPath, ['scripts/executable.mjs', '--target', target, '--out', executableOf(target)])
  }
  requireProgramVersion(executableOf(`${process.platform}-${process.arch}`), work)

  writeChecksums(folder, readdirSync(folder))
  if (options.check) process.stdout.write(`${outputOf('sha256sum', ['-c', 'SHA256SUMS'], { cwd: folder })}\n`)
  else for (const file of readdirSync(folder)) process.stdout.write(`release/${file}\n`)
}

/** Installs the tarball as a user does, and returns the path of its command. */
function installedProgram(tarball, cwd) {
  writeFileSync(join(cwd, 'package.json'), '{}')
  outputOf('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error', tarball], {
    cwd,
  })
  return join(cwd, 'node_modules/.bin', name)
}

function requireProgramVersion(program, work) {
  const env = { ...process.env, TERNMQ_CACHE_DIR: join(work, 'cache') }
  const found = outputOf(program, ['--version'], { env })
  if (found !== version)
    fail(`the program must have the version ${version}, got ${found}. See src/base/release.ts`)
}
