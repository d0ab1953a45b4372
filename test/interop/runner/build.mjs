// Checks the tools and builds the test programs. The clients are downloaded through Maven, Go, npm,
// pip and Cargo. Build results are not committed.
import { execFile } from 'node:child_process'
import { mkdir, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { interopDir } from './places.mjs'
import { runToEnd } from './processes.mjs'

const BUILD_MS_MAX = 1_800_000
const JAVA_MAJOR_MIN = 17
const javaDir = join(interopDir, 'java')
const goDir = join(interopDir, 'go')
const aliOnsDir = join(interopDir, 'ali-ons')

/** Path of the compiled Go program. */
export const goProgram = join(goDir, 'bin/interop')

/** @throws Error that names the first tool that is missing or too old */
export async function checkTools() {
  const java = await version('java', ['-version'])
  const major = Number(/version "(\d+)/.exec(java)?.[1])
  if (!(major >= JAVA_MAJOR_MIN)) throw new Error(`java must be ${JAVA_MAJOR_MIN} or newer, found: ${java}`)
  await version('mvn', ['-v'])
  await version('go', ['version'])
}

async function version(tool, args, needs = `JDK ${JAVA_MAJOR_MIN}, Maven and Go`) {
  try {
    const { stdout, stderr } = await promisify(execFile)(tool, args)
    return (stdout + stderr).split('\n')[0]
  } catch (cause) {
    throw new Error(`${tool} is missing: the interop suite needs ${needs}`, {
      cause,
    })
  }
}

/** Builds all test programs. Skips those whose sources have not changed. */
export async function buildAll(logDir) {
  const installed = installPackages(logDir, aliOnsDir)
  await buildJava(logDir)
  await buildGo(logDir)
  await installed
}

/** Builds a Go module. Default: the program with the official client. */
export async function buildGo(logDir, dir = goDir, program = goProgram) {
  await runToEnd({
    name: 'go build',
    command: 'go',
    args: ['build', '-o', program, '.'],
    cwd: dir,
    logFile: join(logDir, 'go-build.log'),
    limitMs: BUILD_MS_MAX,
  })
}

/** Installs the npm packages of a folder. */
export async function installPackages(logDir, dir) {
  if (await isNewer(join(dir, 'node_modules/.package-lock.json'), join(dir, 'package-lock.json'))) return
  await runToEnd({
    name: 'npm ci',
    command: 'npm',
    args: ['ci', '--ignore-scripts', '--no-audit', '--no-fund'],
    cwd: dir,
    logFile: join(logDir, 'npm-ci.log'),
    limitMs: BUILD_MS_MAX,
  })
}

/** Installs `requirements.txt` of a folder into a virtual environment in its `target`. */
export async function installVenv(logDir, dir) {
  const stamp = join(dir, 'target/installed')
  if (await isNewer(stamp, join(dir, 'requirements.txt'))) return
  await version('python3', ['-c', 'import venv, ensurepip'], 'Python 3 with venv (Debian: python3-venv)')
  const step = { cwd: dir, logFile: join(logDir, 'pip.log'), limitMs: BUILD_MS_MAX }
  await runToEnd({
    ...step,
    name: 'python3 -m venv',
    command: 'python3',
    args: ['-m', 'venv', '--clear', 'target'],
  })
  await runToEnd({
    ...{ ...step, name: 'pip install', command: join(dir, 'target/bin/python') },
    args: ['-m', 'pip', 'install', '--no-compile', '--no-deps', '-r', 'requirements.txt'],
  })
  await writeFile(stamp, '')
}

/** Builds the Rust package of a folder. */
export async function buildRust(logDir, dir) {
  await version('cargo', ['-V'], 'Rust for this client')
  await runToEnd({
    name: 'cargo build',
    command: 'cargo',
    args: ['build', '--locked', '--target-dir', 'target'],
    cwd: dir,
    logFile: join(logDir, 'cargo-build.log'),
    limitMs: BUILD_MS_MAX,
  })
}

async function isNewer(made, source) {
  const found = await stat(made).catch(() => undefined)
  return found !== undefined && found.mtimeMs > (await stat(source)).mtimeMs
}

/** Builds the Maven modules, including the class path of the real RocketMQ. */
export async function buildJava(logDir) {
  const stampDir = join(javaDir, 'target')
  const stamp = join(stampDir, 'built')
  const built = await stat(stamp).catch(() => undefined)
  if (built && built.mtimeMs > (await newest(javaDir))) return
  await runToEnd({
    name: 'mvn package',
    command: 'mvn',
    args: ['-B', '-q', 'package'],
    cwd: javaDir,
    logFile: join(logDir, 'mvn-package.log'),
    limitMs: BUILD_MS_MAX,
  })
  await mkdir(stampDir, { recursive: true })
  await writeFile(stamp, '')
}

/** Modification time of the newest source below `dir`, without build results. */
async function newest(dir) {
  let time = 0
  for (const entry of await readdir(dir, { withFileTypes: true })) {
    if (entry.name === 'target') continue
    const path = join(dir, entry.name)
    time = Math.max(time, entry.isDirectory() ? await newest(path) : (await stat(path)).mtimeMs)
  }
  return time
}
