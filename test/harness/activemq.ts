import assert from 'node:assert/strict'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Ports } from './free-ports.ts'
import { downloadJars } from './maven.ts'
import { runTool } from './run-tool.ts'
import { ServerProcess } from './server-process.ts'
import type { TestEnd } from './test-end.ts'

export const JMS_FOLDER = fileURLToPath(new URL('../../../test/jms', import.meta.url))

export type JmsPorts = Readonly<Record<'openwire' | 'amqp' | 'stomp', number>>

interface Options {
  readonly kind: 'classic' | 'artemis'
  /** For data and the log. */
  readonly dir: string
  readonly ports: JmsPorts
  readonly jvm: readonly string[]
}

export function jmsPortsOf({ broker, http, spare }: Ports): JmsPorts {
  return { openwire: broker, amqp: http, stomp: spare }
}

/** TernMQ's settings for these ports. */
export function listenersAt({ amqp, openwire, stomp }: JmsPorts): Record<string, number> {
  return { openwireListenPort: openwire, amqpListenPort: amqp, stompListenPort: stomp }
}

/** The real ActiveMQ on loopback. It is killed at the end of the test. */
export class Activemq {
  readonly #t: TestEnd
  readonly #options: Options
  #process: ServerProcess | undefined

  private constructor(t: TestEnd, options: Options) {
    this.#t = t
    this.#options = options
  }

  static async start(t: TestEnd, options: Options): Promise<Activemq> {
    const server = new Activemq(t, options)
    await server.killAndStart()
    return server
  }

  get process(): ServerProcess {
    return this.#process ?? assert.fail('ActiveMQ was never started')
  }

  async killAndStart(): Promise<void> {
    const { dir, jvm, kind, ports } = this.#options
    const folder = join(JMS_FOLDER, kind)
    const classPath = `${dir}:${await downloadJars(folder)}`
    // a compiler in the same JVM would add to its memory
    await (this.#process?.stop('SIGKILL') ??
      runTool('javac', ['-proc:none', '-cp', classPath, '-d', dir, 'Server.java'], folder))
    this.#process = new ServerProcess(this.#t, [ports.openwire, ports.amqp, ports.stomp].map(String), {
      argv: ['java', ...jvm, '-Xmx512m', '-cp', classPath, 'Server'],
      cwd: dir,
      logPath: join(dir, `${kind}.log`),
    })
    await this.#process.printed(/the peer is ready/, 120_000)
  }
}
