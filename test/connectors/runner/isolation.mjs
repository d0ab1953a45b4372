// Connectors listen on all addresses by default. So a run has a network of its own, with loopback only, in
// which they can use their usual ports. It has its own process ids too: all its processes end with it.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { pathOf } from './tools.mjs'

export const isolationNeeds = ['unshare', 'setpriv', 'ip', 'hostname']

export const isRoot = process.getuid?.() === 0

/** Runs Node.js with these arguments in new namespaces. @returns its exit code */
export async function runIsolated(args) {
  const apart = [
    ...(isRoot ? [] : ['--user', '--map-current-user', '--keep-caps']),
    ...['--net', '--uts', '--pid', '--fork', '--mount-proc', '--kill-child'],
  ]
  try {
    execFileSync(pathOf('unshare'), [...apart, 'true'], { stdio: 'pipe' })
  } catch (cause) {
    throw new Error(`The run requires root, or permission for user namespaces. ${cause.stderr}`, { cause })
  }
  const child = spawn(pathOf('unshare'), [...apart, process.execPath, ...args], { stdio: 'inherit' })
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => child.kill('SIGKILL'))
  const [code] = await once(child, 'exit')
  return code ?? 130
}

export function setUpLoopback() {
  // elsewhere, this would rename the machine
  if (process.pid !== 1) throw new Error('--inside is for the program itself')
  execFileSync(pathOf('ip'), ['link', 'set', 'lo', 'up'])
  // Java clients resolve the name of their host
  execFileSync(pathOf('hostname'), ['localhost'])
}
