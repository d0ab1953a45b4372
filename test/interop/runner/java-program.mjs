import { join } from 'node:path'
import { QUICK_JVM } from './jvm.mjs'
import { jarsOf } from './places.mjs'

/**
 * Returns the command that starts a Java test program. Clients get the target from NAMESRV_ADDR
 * only.
 * @param program name of the program to run. If undefined, the caller appends it
 */
export function javaProgram({
  module,
  serialization,
  main = 'Main',
  program,
  dir,
  target,
  traits = target.traits,
  properties = [],
  checks = [],
}) {
  return {
    command: 'java',
    args: [
      ...[...QUICK_JVM, '-Xmx768m'],
      ...[`-Duser.home=${dir}`, `-Drocketmq.client.localOffsetStoreDir=${join(dir, 'offsets')}`],
      ...[
        `-Drocketmq.serialize.type=${serialization}`,
        `-Dinterop.broker=${target.broker}`,
        ...propertiesOf(traits),
        ...properties,
      ],
      ...['-cp', jarsOf(module), `interop.${main}`, ...(program ? [program] : []), ...checks],
    ],
    env: { NAMESRV_ADDR: target.namesrv },
    cwd: dir,
  }
}

/** System properties that make a Java program sign its requests. */
export function signedBy({ accessKey, secretKey }) {
  return propertiesOf({ accessKey, secretKey })
}

function propertiesOf(traits) {
  return Object.entries(traits).map(([name, value]) => `-Dinterop.${name}=${value}`)
}
