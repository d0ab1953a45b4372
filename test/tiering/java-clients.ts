import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { downloadJars } from '../harness/maven.ts'
import { runTool } from '../harness/run-tool.ts'
import { type TestEnd, testFolder } from '../harness/test-end.ts'
import { type Ask, startJava } from './java-program.ts'

const DIR = fileURLToPath(new URL('test/tiering/java', import.meta.resolve('ternmq/package.json')))
const CLASS_PATH = `${DIR}/target/classes:${DIR}/target/lib/*`
const JVM = [
  '-Xmx512m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]

interface Progress {
  readonly sentBytes: number
  /** Messages by protocol. */
  readonly received: Readonly<Record<string, number>>
}

/** Runs a command of java/Backlog.java. */
export type Clients = (command: string) => Promise<Progress>

export async function buildClients(): Promise<void> {
  const sources = readdirSync(DIR).filter((name) => name.endsWith('.java'))
  await downloadJars(DIR)
  await make('classes', sources, 'javac', [
    ...JVM.map((option) => `-J${option}`),
    ...['-proc:none', '-cp', CLASS_PATH, '-d', 'target/classes', ...sources],
  ])
}

/** Starts a class of java/. */
export async function startProgram(t: TestEnd, name: string, args: readonly string[] = []): Promise<Ask> {
  await buildClients()
  return startJava(t, [...JVM, `-Duser.home=${testFolder(t)}`, '-cp', CLASS_PATH, name, ...args])
}

export async function startClients(t: TestEnd, ports: readonly number[]): Promise<Clients> {
  const ask = await startProgram(t, 'Backlog', ports.map(String))
  return async (command) => JSON.parse(await ask(command))
}

/** Makes a folder of target/ again if its sources have changed. */
async function make(folder: string, sources: string[], tool: string, args: string[]): Promise<void> {
  const hash = createHash('sha256')
  for (const name of sources) hash.update(readFileSync(join(DIR, name)))
  const stamp = join(DIR, 'target', folder, hash.digest('hex'))
  if (existsSync(stamp)) return
  rmSync(join(DIR, 'target', folder), { recursive: true, force: true })
  await runTool(tool, args, DIR)
  writeFileSync(stamp, '')
}
