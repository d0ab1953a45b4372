import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts, type Ports } from '../../test/harness/free-ports.ts'
import { benchDir } from '../measure/paths.ts'
import type { PlanOptions } from './server-plan.ts'
import { type ServerCommand, ServerProcesses } from './server-processes.ts'

/** Later versions require Go 1.27. */
const VERSION = 'v2.15.3'

/** How to start NATS with JetStream. Nothing runs yet. */
export interface NatsPlan {
  readonly label: string
  readonly about: string
  readonly processes: ServerProcesses
  /** Their names are those of the servers. */
  readonly commands: readonly ServerCommand[]
  /** Client port of the first server. */
  readonly port: number
}

/**
 * One server, or a cluster. JetStream confirms a message once it is written; `sync_interval` sets when it is
 * synced to disk.
 */
export async function natsPlan(options: PlanOptions, serverCount: number): Promise<NatsPlan> {
  const program = installedServer()
  const processes = new ServerProcesses(options.storeParent, 'nats')
  const servers: [Ports, ...Ports[]] = [await freePorts()]
  while (servers.length < serverCount) servers.push(await freePorts())
  const routes = servers.map(({ raft }) => `"nats://127.0.0.1:${raft}"`).join(', ')
  const interval = options.flushDiskType === 'SYNC_FLUSH' ? 'always' : '2m'
  const commands = servers.map(({ broker: port, raft }, index) => {
    const name = `n${index}`
    const file = join(processes.dir, `${name}.conf`)
    const lines = [
      `server_name: ${name}`,
      `listen: 127.0.0.1:${port}`,
      `jetstream { store_dir: "${join(processes.dir, name)}", sync_interval: ${interval} }`,
    ]
    if (serverCount > 1)
      lines.push(`cluster { name: bench, listen: "127.0.0.1:${raft}", routes: [${routes}] }`)
    writeFileSync(file, `${lines.join('\n')}\n`)
    return { name, argv: [program, '-c', file], port }
  })
  const about = `nats-server ${VERSION}, JetStream file store, sync_interval ${interval}`
  return { label: 'nats', about, processes, commands, port: servers[0].broker }
}

/** Builds the server with Go, unless that was done before. */
function installedServer(): string {
  const dir = join(benchDir, 'peer/bin', `nats-${VERSION}`)
  const program = join(dir, 'nats-server')
  if (!existsSync(program))
    execFileSync('go', ['install', `github.com/nats-io/nats-server/v2@${VERSION}`], {
      env: { ...process.env, GOBIN: dir },
      stdio: ['ignore', 2, 2],
      timeout: 1_200_000,
    })
  return program
}
