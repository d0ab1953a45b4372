// Downloads the jars of a connector, and compiles and starts the small programs that use them.

import { mkdir, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { downloadJars } from '#ternmq/test/harness/maven.ts'
import { QUICK_JVM } from '../../interop/runner/jvm.mjs'
import { runToEnd } from '../../interop/runner/processes.mjs'
import { sourceOf } from './files.mjs'

const STEP_MS_MAX = 1_800_000
const COMPILE_MS_MAX = 600_000

export const javaNeeds = ['java', 'javac', 'mvn']

/** Folder with the downloads of a connector. */
export function libOf(name) {
  return sourceOf(name, 'target/lib')
}

/** Copies the dependencies in the pom.xml of a connector from Maven, unless that was done before. */
export function download(name) {
  return downloadJars(sourceOf(name))
}

/** Options of each JVM: small, and with the logs of RocketMQ's client in `dir`. */
export function jvmOptions(dir) {
  return [
    ...['-Xmx512m', ...QUICK_JVM],
    ...[`-Duser.home=${dir}`, `-Djava.io.tmpdir=${dir}`, '-Dfile.encoding=UTF-8'],
  ]
}

/**
 * Compiles the class `main` of a connector's folder into `dir`, which is on the class path.
 * @param opens packages of the JDK that the connector reads by reflection
 * @returns the command that starts it
 */
export async function compile({ name, main, dir, opens = [] }) {
  const classPath = [dir, `${libOf(name)}/*`].join(':')
  await runToEnd({
    name: 'javac',
    command: 'javac',
    args: [
      ...jvmOptions(dir).map((option) => `-J${option}`),
      ...['-proc:none', '-cp', classPath, '-d', dir, sourceOf(name, `${main}.java`)],
    ],
    logFile: join(dir, 'javac.log'),
    limitMs: STEP_MS_MAX,
  })
  const opened = opens.map((each) => `--add-opens=java.base/${each}=ALL-UNNAMED`)
  return { command: 'java', args: [...jvmOptions(dir), ...opened, '-cp', classPath, main], cwd: dir }
}

/** Compiles Java files into the folder `classes`, if one of them has changed. */
export async function compileChanged({ sources, classes, classPath, logDir }) {
  const stamp = join(classes, 'built')
  const builtMs = (await stat(stamp).catch(() => undefined))?.mtimeMs ?? 0
  if ((await Promise.all(sources.map((file) => stat(file)))).every(({ mtimeMs }) => mtimeMs < builtMs)) return
  await rm(classes, { recursive: true, force: true })
  await mkdir(classes)
  await runToEnd({
    name: 'javac',
    command: 'javac',
    args: [
      ...jvmOptions(logDir).map((option) => `-J${option}`),
      ...['-proc:none', '-nowarn', '-cp', classPath, '-d', classes, ...sources],
    ],
    logFile: join(logDir, 'javac.log'),
    limitMs: COMPILE_MS_MAX,
  })
  await writeFile(stamp, '')
}
