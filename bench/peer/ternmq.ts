import { join } from 'node:path'
import { freePorts } from '../../test/harness/free-ports.ts'
import { MAIN } from '../../test/harness/server-process.ts'
import { type Properties, writeProperties } from './properties.ts'
import { groupCommands, raftMembers } from './raft-members.ts'
import { ADMIN, TERNMQ_CERTIFICATE, USER_SETTINGS } from './security.ts'
import { nodeFor } from './server-name.ts'
import type { PlanOptions, ServerPlan } from './server-plan.ts'
import { type ServerCommand, ServerProcesses } from './server-processes.ts'

/** The command `ternmq`. */
export const program: readonly string[] = [process.execPath, MAIN]

/**
 * Arguments that start TernMQ. `--ternmq-command` replaces the whole command, for example by an older
 * build or other flags, with the same placeholders in braces.
 */
const START: readonly string[] = [
  'start',
  ...['--namesrv-port', '{namesrvPort}', '--listen-port', '{listenPort}', '--http-port', '{httpPort}'],
  ...['--store-path-root-dir', '{storeDir}', '--flush-disk-type', '{flushDiskType}'],
]

/** Options of `ternmqPlan`. */
export interface TernmqOptions extends PlanOptions {
  /** `ternmq-node24` runs on Node.js 24. Default: `ternmq`. */
  readonly label?: string
  /** `dist/program/main.js` of another build. Not for the slave. */
  readonly main?: string
  /** Applies only to the server `ternmq`. */
  readonly ternmqCommand: string | undefined
}

/** TernMQ: NameServer and broker in one process. */
export async function ternmqPlan(options: TernmqOptions): Promise<ServerPlan> {
  const { label = 'ternmq' } = options
  const node = nodeFor(label)
  const command = label === 'ternmq' ? options.ternmqCommand : undefined
  const ports = await freePorts()
  const processes = new ServerProcesses(options.storeParent, label)
  const words: Readonly<Record<string, string | number>> = {
    namesrvPort: ports.namesrv,
    listenPort: ports.broker,
    httpPort: ports.http,
    storeDir: join(processes.dir, 'store'),
    flushDiskType: options.flushDiskType,
  }
  const template = command?.split(' ') ?? [node.path, options.main ?? MAIN, ...START]
  const argv = template.map((part) => part.replace(/\{(\w+)\}/g, (_, word) => String(words[word])))
  const first = { name: 'ternmq', argv, port: ports.namesrv }
  const { hasTls, hasUsers, masterRole } = options
  if (hasTls || hasUsers) {
    const file = join(processes.dir, 'security.conf')
    writeProperties(file, { ...(hasUsers && USER_SETTINGS), ...(hasTls && TERNMQ_CERTIFICATE) })
    argv.push('-c', file)
  }
  if (masterRole) argv.push('--broker-role', masterRole, '--in-sync-replicas', '2')
  return {
    label,
    about: `${command ?? `${node.shown} dist/program/main.js start`}, ${options.flushDiskType}`,
    processes,
    namesrvPort: ports.namesrv,
    httpPort: ports.http,
    ...(hasUsers && { admin: ADMIN }),
    commands: masterRole ? [first, await slaveOf(node.path, ports.namesrv, processes.dir)] : [first],
  }
}

/** The plan of `ternmqPlan` without a slave, with this port for gRPC. */
export function withGrpcPort(plan: ServerPlan, port: number): ServerPlan {
  const [command] = plan.commands
  return { ...plan, commands: [{ ...command, argv: [...command.argv, '--grpc-server-port', String(port)] }] }
}

/** The plan of `ternmqPlan` without a slave, with this port for Kafka's clients. */
export function withKafkaPort(plan: ServerPlan, port: number, settings: Properties): ServerPlan {
  const [command] = plan.commands
  const file = join(plan.processes.dir, 'broker.conf')
  writeProperties(file, settings)
  const flags = ['-c', file, '--kafka-listen-port', String(port)]
  return { ...plan, commands: [{ ...command, argv: [...command.argv, ...flags] }] }
}

async function slaveOf(node: string, namesrvPort: number, dir: string): Promise<ServerCommand> {
  const { http: httpPort, broker: listenPort } = await freePorts()
  const argv = [
    ...[node, MAIN, 'broker'],
    ...['--namesrv-addr', `127.0.0.1:${namesrvPort}`, '--listen-port', String(listenPort)],
    ...['--http-port', String(httpPort), '--store-path-root-dir', join(dir, 'slave')],
    ...['--broker-name', 'broker-a', '--broker-role', 'SLAVE', '--broker-id', '1', '--grpc-server-port', '0'],
  ]
  return { name: 'slave', argv, port: listenPort }
}

/** Options of `ternmqGroupPlan`. */
export interface TernmqGroupOptions {
  /** With the ending `-node24`, the brokers run on Node.js 24. */
  readonly label: string
  readonly storeParent: string
  readonly raftAckFrom: 'DISK' | 'PAGE_CACHE'
}

/** TernMQ: a NameServer and a Raft group of three brokers, each in its own process. */
export async function ternmqGroupPlan(options: TernmqGroupOptions): Promise<ServerPlan> {
  const { label, raftAckFrom } = options
  const node = nodeFor(label)
  const { namesrv: namesrvPort, http: httpPort } = await freePorts()
  const processes = new ServerProcesses(options.storeParent, label)
  const members = (await raftMembers()).map(({ name, ports, settings }) => {
    const file = join(processes.dir, `${name}.conf`)
    writeProperties(file, {
      ...settings,
      namesrvAddr: `127.0.0.1:${namesrvPort}`,
      listenPort: ports.broker,
      httpPort: ports.http,
      grpcServerPort: 0,
      storePathRootDir: join(processes.dir, name),
      raftAckFrom,
      raftLingerMs: 0,
    })
    return { name, argv: [node.path, MAIN, 'broker', '-c', file], port: ports.broker }
  })
  const argv = [...program, 'namesrv', '--namesrv-port', String(namesrvPort), '--http-port', String(httpPort)]
  return {
    label,
    about: `${node.shown} dist/program/main.js broker, Raft group, raftAckFrom=${raftAckFrom}`,
    processes,
    namesrvPort,
    commands: groupCommands({ name: 'namesrv', argv, port: namesrvPort }, members),
  }
}
