import { join } from 'node:path'
import { freePorts } from '../../test/harness/free-ports.ts'
import { projectDir } from '../measure/paths.ts'
import { type ServerCommand, ServerProcesses } from '../peer/server-processes.ts'

/** A running echo server (echo-server.ts) in its own process. */
export interface Echo {
  readonly processes: ServerProcesses
  readonly command: ServerCommand
}

/**
 * @param storeParent folder for its logs
 * @param stores whether it writes data to a file before sending it back
 */
export async function startEcho(storeParent: string, stores = false): Promise<Echo> {
  const processes = new ServerProcesses(storeParent, 'echo')
  const { broker: port } = await freePorts()
  const argv = [process.execPath, join(projectDir, 'dist/bench/raw/echo-server.js'), String(port)]
  if (stores) argv.push(join(processes.dir, 'stored'))
  const command = { name: 'echo', argv, port }
  processes.start(command)
  await processes.awaitPort(command, 10_000)
  return { processes, command }
}
