// Downloads the clients and RabbitMQ, and compiles the Java programs. Nothing of the results is committed.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { installRabbitmq } from '#ternmq/test/harness/rabbitmq.ts'
import { compileChanged, javaNeeds } from '../../connectors/runner/java.mjs'
import { requireTools } from '../../connectors/runner/tools.mjs'
import { downloadJars, installVenv } from '../../interop/runner/build.mjs'
import { interopDir, projectDir } from '../../interop/runner/places.mjs'

/** Path of a file in test/amqp. */
export function inSuite(...names) {
  return join(projectDir, 'test/amqp', ...names)
}

const classes = inSuite('java/target/classes')

export const classPath = `${classes}:${inSuite('java/target/lib/*')}`

/** What a suite can name in its `needs`. */
const preparations = {
  java: buildJava,
  python: (logDir) => installVenv(logDir, inSuite('python')),
  rabbitmq: installRabbitmq,
}

export async function prepare(needs, logDir) {
  await Promise.all([...new Set(needs)].map((need) => preparations[need](logDir)))
}

async function buildJava(logDir) {
  requireTools(javaNeeds)
  await downloadJars(logDir, inSuite('java'))
  const own = readdirSync(inSuite('java')).filter((name) => name.endsWith('.java'))
  const sources = [
    join(interopDir, 'java/shared/interop/Control.java'),
    ...own.map((name) => inSuite('java', name)),
  ]
  await compileChanged({ sources, classes, classPath, logDir })
}
