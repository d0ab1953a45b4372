import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

/** Flags of `unshare` for each suite. */
export const UNSHARE_FLAGS = ['--net', '--pid', '--fork', '--mount-proc', '--kill-child']

interface NamespaceOptions {
  /** Open files that the suite gets, from number 3 on. */
  readonly descriptors?: readonly number[]
  /** Additional flags of `unshare`. */
  readonly flags?: readonly string[]
  /** Arguments after `--inside`. */
  readonly args?: readonly string[]
}

/**
 * Starts a suite again, with its arguments and `--inside`, as process 1 of new namespaces. Its network, mounts
 * and processes end with it, also after a kill. Requires Linux, and root or the flags for a user namespace.
 * @returns its exit code
 */
export async function runInNamespaces(
  programUrl: string,
  { descriptors = [], flags = [], args = [] }: NamespaceOptions = {},
): Promise<number> {
  const apart = [...flags, ...UNSHARE_FLAGS]
  const node = [process.execPath, ...process.execArgv]
  const program = [fileURLToPath(programUrl), ...process.argv.slice(2), '--inside', ...args]
  const child = spawn('unshare', [...apart, ...node, ...program], { stdio: ['ignore', 1, 2, ...descriptors] })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => child.kill('SIGKILL'))
  const [code] = await once(child, 'exit')
  return code ?? 130
}
