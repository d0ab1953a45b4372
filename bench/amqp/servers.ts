import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type BrokerOptions, BrokerProcess } from '../../test/harness/broker-process.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import { Rabbitmq } from '../../test/harness/rabbitmq.ts'
import type { ServerProcess } from '../../test/harness/server-process.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { writeProperties } from '../peer/properties.ts'
import { ADMIN, certificatePath, TERNMQ_CERTIFICATE, USER_SETTINGS } from '../peer/security.ts'
import { nodeFor } from '../peer/server-name.ts'

export interface Server {
  readonly url: string
  /** RabbitMQ's helper processes do not count. */
  pids(): number[]
}

export interface Ternmq extends Server {
  readonly broker: BrokerProcess
}

export interface ServerOptions extends BrokerOptions {
  readonly storeParent: string
  /** With a user and TLS. */
  readonly isSecure?: boolean
}

export const STARTS = {
  ternmq: startTernmq,
  'ternmq-node20': (t: TestEnd, options: ServerOptions) =>
    startTernmq(t, { ...options, node: nodeFor('ternmq-node20').path }),
  rabbitmq: startRabbitmq,
} as const

export type Label = keyof typeof STARTS

export async function startTernmq(t: TestEnd, options: ServerOptions): Promise<Ternmq> {
  const ports = await freePorts()
  const file = join(testFolder(t), 'security.conf')
  writeProperties(file, options.isSecure ? { ...USER_SETTINGS, ...TERNMQ_CERTIFICATE } : {})
  const settings = { amqpListenPort: ports.spare, ...options.settings }
  const broker = await BrokerProcess.start(t, {
    ...options,
    args: ['-c', file],
    logPath: join(dirname(file), 'broker.log'),
    ports,
    settings,
    dir: testFolder(t, options.storeParent),
  })
  return { broker, ...serverAt(broker, ports.spare, options.isSecure) }
}

/** Without plugins, which is its cheapest form. */
async function startRabbitmq(t: TestEnd, { isSecure, storeParent }: ServerOptions): Promise<Server> {
  const node = await Rabbitmq.start(t, {
    dir: testFolder(t, storeParent),
    ...(isSecure && {
      tls: { cert: certificatePath('server.pem'), key: certificatePath('server.key') },
      settings: { default_user: ADMIN.accessKey, default_pass: ADMIN.secretKey },
    }),
  })
  return serverAt(node, isSecure ? node.tlsPort : node.port, isSecure)
}

export function serverAt(owner: { readonly process: ServerProcess }, port: number, isSecure = false): Server {
  const login = isSecure ? `amqps://${ADMIN.accessKey}:${ADMIN.secretKey}` : 'amqp://guest:guest'
  return {
    url: `${login}@127.0.0.1:${port}`,
    pids: () => [owner.process.pid ?? assert.fail('the server has no process')],
  }
}

/** The number of files in the store, and their space on the disk. */
export function storeUse({ broker }: Ternmq): { readonly files: number; readonly diskMiB: number } {
  const files = readdirSync(broker.dir, { recursive: true, encoding: 'utf8' })
    .flatMap((name) => statSync(join(broker.dir, name), { throwIfNoEntry: false }) ?? [])
    .filter((entry) => entry.isFile())
  return { files: files.length, diskMiB: files.reduce((sum, { blocks }) => sum + blocks, 0) / 2048 }
}
