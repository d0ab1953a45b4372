// Checks the tools and builds the test programs. The clients are downloaded through Maven, Go and
// npm. Build results are not committed.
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

async function version(tool, args) {
  try {
    const { stdout, stderr } = await promisify(execFile)(tool, args)
    return (stdout + stderr).split('\n')[0]
  } catch (cause) {
    throw new Error(`${tool} is missing: the interop suite needs JDK ${JAVA_MAJOR_MIN}, Maven and Go`, {
      cause,
    })
  }
}

/** Builds all test programs. Skips those whose sources have not changed. */
export async function buildAll(logDir) {
  const installed = installAliOns(logDir)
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

/** @param logDir folder for npm's output */
async function installAliOns(logDir) {
  const installed = await stat(join(aliOnsDir, 'node_modules/.package-lock.json')).catch(() => undefined)
  if (installed && installed.mtimeMs > (await stat(join(aliOnsDir, 'package-lock.json'))).mtimeMs) return
  await runToEnd({
    name: 'npm ci',
    command: 'npm',
    args: ['ci', '--ignore-scripts', '--no-audit', '--no-fund'],
    cwd: aliOnsDir,
    logFile: join(logDir, 'npm-ci.log'),
    limitMs: BUILD_MS_MAX,
  })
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
