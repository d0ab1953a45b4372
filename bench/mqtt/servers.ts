import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type BrokerOptions, BrokerProcess } from '../../test/harness/broker-process.ts'
import { accepts, freePorts } from '../../test/harness/free-ports.ts'
import { installMosquitto, Mosquitto, mosquittoTool } from '../../test/harness/mosquitto.ts'
import { ServerProcess } from '../../test/harness/server-process.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { certificatePath } from '../peer/security.ts'
import { nodeFor } from '../peer/server-name.ts'

const USER = 'bench-device'
const [cert, key] = [certificatePath('server.pem'), certificatePath('server.key')]

/** Time between a load and the reading of the memory. */
export const REST_MS = 8000

export interface Server {
  /** How load/main.go connects. */
  readonly flags: { readonly port: number; readonly ca?: string; readonly user?: string }
  pids(): number[]
}

interface ServerOptions extends BrokerOptions {
  readonly storeParent: string
  /** With a password file, an ACL file and TLS. Not for aedes, which has no such files. */
  readonly isSecure?: boolean
}

export const STARTS = {
  ternmq: startTernmq,
  'ternmq-node20': (t: TestEnd, options: ServerOptions) =>
    startTernmq(t, { ...options, node: nodeFor('ternmq-node20').path }),
  mosquitto: startMosquitto,
  aedes: startAedes,
} as const

export type Label = keyof typeof STARTS

export async function startTernmq(
  t: TestEnd,
  options: ServerOptions,
): Promise<Server & { readonly broker: BrokerProcess }> {
  const ports = await freePorts()
  const secure = options.isSecure && {
    ...(await userFiles(t)),
    tlsServerCertPath: cert,
    tlsServerKeyPath: key,
  }
  const broker = await BrokerProcess.start(t, {
    ...options,
    logPath: join(testFolder(t), 'broker.log'),
    ports,
    settings: { mqttListenPort: ports.spare, ...secure, ...options.settings },
    dir: options.dir ?? testFolder(t, options.storeParent),
  })
  return { broker, ...serverAt(broker, ports.spare, options.isSecure) }
}

async function startMosquitto(t: TestEnd, { isSecure }: ServerOptions): Promise<Server> {
  const files = isSecure && (await userFiles(t))
  const server = await Mosquitto.start(t, {
    settings: {
      max_queued_messages: 0,
      ...(files && {
        allow_anonymous: false,
        password_file: files.mqttPasswordFile,
        acl_file: files.mqttAclFile,
      }),
    },
    ...(isSecure && { tls: { cert, key } }),
  })
  return serverAt(server, isSecure ? server.tlsPort : server.port, isSecure)
}

async function startAedes(t: TestEnd): Promise<Server> {
  const { spare } = await freePorts()
  const main = fileURLToPath(new URL('aedes-server.js', import.meta.url))
  const server = new ServerProcess(t, [String(spare)], { main })
  await server.reached(() => accepts(spare), 'listening')
  return serverAt({ process: server }, spare)
}

export function serverAt(owner: { readonly process: ServerProcess }, port: number, isSecure = false): Server {
  return {
    flags: { port, ...(isSecure && { ca: certificatePath('ca.pem'), user: USER }) },
    pids: () => [owner.process.pid ?? assert.fail('the server has no process')],
  }
}

async function userFiles(t: TestEnd): Promise<Record<'mqttPasswordFile' | 'mqttAclFile', string>> {
  const dir = testFolder(t)
  const [mqttPasswordFile, mqttAclFile] = [join(dir, 'passwords'), join(dir, 'acl')]
  await installMosquitto()
  execFileSync(mosquittoTool('passwd'), ['-b', '-c', mqttPasswordFile, USER, USER])
  writeFileSync(mqttAclFile, `user ${USER}\ntopic readwrite devices/+/state\n`, { mode: 0o600 })
  return { mqttPasswordFile, mqttAclFile }
}
