// Connectors listen on all addresses by default. So a run has a network of its own, with loopback only, in
// which they can use their usual ports. It has its own process ids too: all its processes end with it.
import { execFileSync } from 'node:child_process'
import { runInNamespaces, UNSHARE_FLAGS } from '#ternmq/test/harness/namespaces.ts'
import { pathOf } from './tools.mjs'

export const isolationNeeds = ['unshare', 'setpriv', 'ip', 'hostname']

export const isRoot = process.getuid?.() === 0

/** Starts the program again in new namespaces, with `--inside DIR`. @returns its exit code */
export function runIsolated(programUrl, dir) {
  const flags = [...(isRoot ? [] : ['--user', '--map-current-user', '--keep-caps']), '--uts']
  try {
    execFileSync(pathOf('unshare'), [...flags, ...UNSHARE_FLAGS, 'true'], { stdio: 'pipe' })
  } catch (cause) {
    throw new Error(`The run requires root, or permission for user namespaces. ${cause.stderr}`, { cause })
  }
  return runInNamespaces(programUrl, { flags, args: [dir] })
}

export function setUpLoopback() {
  // elsewhere, this would rename the machine
  if (process.pid !== 1) throw new Error('--inside is for the program itself')
  execFileSync(pathOf('ip'), ['link', 'set', 'lo', 'up'])
  // Java clients resolve the name of their host
  execFileSync(pathOf('hostname'), ['localhost'])
}
