import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

/**
 * Starts a suite again, with its arguments and `--inside`, as process 1 of new namespaces. Its network, mounts
 * and processes end with it, also after a kill. Requires Linux and root.
 * @param descriptors open files that the suite gets, from number 3 on
 * @returns its exit code
 */
export async function runInNamespaces(
  programUrl: string,
  descriptors: readonly number[] = [],
): Promise<number> {
  const apart = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child']
  const node = [process.execPath, ...process.execArgv]
  const program = [fileURLToPath(programUrl), ...process.argv.slice(2), '--inside']
  const child = spawn('unshare', [...apart, ...node, ...program], { stdio: ['ignore', 1, 2, ...descriptors] })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => child.kill('SIGKILL'))
  const [code] = await once(child, 'exit')
  return code ?? 130
}
