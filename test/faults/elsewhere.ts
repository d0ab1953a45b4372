// Prefixes of commands that run a broker at a simulated place.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BrokerProcess } from '../harness/broker-process.ts'

/** A container has its own process ids. */
export const IN_CONTAINER: readonly string[] = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child']

/** A container in which `from` is also available at the existing path `at`. */
export function withVolume({ from, at }: { from: string; at: string }): string[] {
  return [...IN_CONTAINER, 'sh', '-c', 'mount --bind "$0" "$1" && shift && exec "$@"', from, at]
}

/** A container with the boot id of another kernel, which is written to `dir`. */
export function onOtherMachine(dir: string): string[] {
  const from = join(dir, 'boot_id')
  writeFileSync(from, `${randomUUID()}\n`)
  return withVolume({ from, at: '/proc/sys/kernel/random/boot_id' })
}

/** Signals a broker in a container. `unshare` passes no signal on. */
export function signalInside({ process: { pid } }: BrokerProcess, signal: NodeJS.Signals): void {
  const [child] = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ')
  assert.ok(child, 'the broker has ended')
  process.kill(Number(child), signal)
}

/** Stops a broker in a container. Its exit code must be 0. */
export async function stopInside(broker: BrokerProcess): Promise<void> {
  signalInside(broker, 'SIGTERM')
  assert.equal((await broker.process.ended).code, 0, broker.process.tail)
}
