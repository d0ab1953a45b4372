// Downloads the clients and compiles the Java programs. Nothing of the results is committed.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { downloadJars } from '#ternmq/test/harness/maven.ts'
import { compileChanged, javaNeeds, jvmOptions } from '../../connectors/runner/java.mjs'
import { requireTools } from '../../connectors/runner/tools.mjs'
import { buildGo, installPackages, installVenv } from '../../interop/runner/build.mjs'
import { interopDir, projectDir } from '../../interop/runner/places.mjs'

/** Classes of the interop suite that run and report checks. */
const SHARED = ['Check', 'Control', 'Expect', 'Runner'].map((name) =>
  join(interopDir, `java/shared/interop/${name}.java`),
)

/** Path of a file in test/kafka. */
export function inSuite(...names) {
  return join(projectDir, 'test/kafka', ...names)
}

/** What a suite can name in its `needs`. */
const preparations = {
  java4: (logDir) =>
    buildJava('kafka4', ['clients', 'groups', 'pairs', 'share', 'streams', 'tally', 'faults'], logDir),
  java3: (logDir) => buildJava('kafka3', ['clients'], logDir),
  flink: (logDir) => buildJava('flink', ['flink-jobs', 'tally'], logDir),
  go: (logDir) => buildGo(logDir, inSuite('go'), inSuite('go/target/checks')),
  node: (logDir) => installPackages(logDir, inSuite('node')),
  python: (logDir) => installVenv(logDir, inSuite('python')),
  'python/earlier': (logDir) => installVenv(logDir, inSuite('python/earlier')),
}

export async function prepare(needs, logDir) {
  for (const need of new Set(needs)) await preparations[need](logDir)
}

/**
 * @param module folder with the jars of a version of Kafka
 * @param hasRocketmq whether RocketMQ's clients are on the class path too
 * @param dir folder for the files that the JVM writes
 * @returns the command that starts a Java class
 */
export function java({ module = 'kafka4', hasRocketmq = false, main, args = [], dir }) {
  return {
    command: 'java',
    args: [
      ...jvmOptions(dir),
      ...[`-Dorg.slf4j.simpleLogger.defaultLogLevel=${process.env.KAFKA_LOG_LEVEL ?? 'warn'}`],
      ...['-cp', classPath(module, hasRocketmq), main, ...args],
    ],
    cwd: dir,
  }
}

export function javaSources(folder) {
  return readdirSync(inSuite('java', folder)).map((name) => inSuite('java', folder, name))
}

function classPath(module, hasRocketmq) {
  const jars = [module, ...(hasRocketmq ? ['rocketmq'] : [])].map((each) =>
    inSuite('java', each, 'target/lib/*'),
  )
  return [classesOf(module), ...jars].join(':')
}

function classesOf(module) {
  return inSuite('java', module, 'target/classes')
}

async function buildJava(module, folders, logDir) {
  requireTools(javaNeeds)
  for (const each of [module, 'rocketmq']) await downloadJars(inSuite('java', each))
  const sources = [...(folders.includes('clients') ? SHARED : []), ...folders.flatMap(javaSources)]
  await compileChanged({ sources, classes: classesOf(module), classPath: classPath(module, true), logDir })
}
