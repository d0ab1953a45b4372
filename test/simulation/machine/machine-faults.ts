import type { DiskOp } from '#ternmq/base/host/simulated/disk-faults.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { Machine } from './machine.ts'

const HOUR_MS = 3_600_000

/** Faults of one machine that keeps running, with weights. */
export const machineFaults = {
  crashSoon: 2,
  pause: 1,
  failedSync: 1,
  failedWrite: 0.5,
  shortWrite: 0.5,
  fullDisk: 0.7,
  slowDisk: 0.7,
  wallJump: 0.7,
} as const satisfies Record<string, number>

export type MachineFault = keyof typeof machineFaults

/**
 * Begins a fault of a machine.
 * @returns a function that ends it
 */
export function beginFault(fault: MachineFault, machine: Machine, random: Random): () => void {
  const { clock, disk, process } = machine
  const nothing = (): void => undefined
  const isOfLog = randomBelow(random, 3) > 0
  const some = (kind: DiskOp['kind']): ((op: DiskOp) => boolean) => {
    let left = 1 + randomBelow(random, 3)
    return (op) => op.kind === kind && (!isOfLog || op.path.includes('/commitlog/')) && left-- > 0
  }
  switch (fault) {
    case 'crashSoon':
      disk.crashAt(disk.opCount + randomBelow(random, 30), randomBelow(random, 3) / 2)
      return nothing
    case 'pause':
      process.pause()
      return () => process.resume()
    case 'failedSync':
      return disk.fail(some('datasync'), 'EIO')
    case 'failedWrite':
      return disk.fail(some(randomBelow(random, 3) === 0 ? 'create' : 'write'), 'EIO')
    case 'shortWrite':
      return disk.shorten(some('write'), randomBelow(random, 400))
    case 'fullDisk':
      return fillDisk(machine, randomBelow(random, 12))
    case 'slowDisk': {
      const slowMs = 10 + randomBelow(random, randomBelow(random, 4) === 0 ? 4000 : 400)
      return disk.slowDown(
        ({ kind }) => kind === 'datasync' || kind === 'write',
        // a restart changes the clock, but not the disk
        () => new Promise((resolve) => machine.clock.after(slowMs, resolve)),
      )
    }
    case 'wallJump':
      clock.setAhead(
        clock.aheadMs + (randomBelow(random, 2) === 0 ? -HOUR_MS : randomBelow(random, 400) * 24 * HOUR_MS),
      )
      return nothing
  }
}

/**
 * Lets another program fill a disk. It takes each free block, or leaves 7 % of the disk, or a few pages.
 * @param way a random number from 0 on
 * @returns a function that frees the space
 */
export function fillDisk({ capacityBytes, disk }: Machine, way: number): () => void {
  const space = disk.space.bind(disk)
  const { totalBytes, freeBytes } = space('/')
  const leftBytes = Math.floor(0.07 * totalBytes)
  if (way % 4 === 0) disk.isFilledExternally = true
  else if (way % 4 === 1)
    disk.space = (path) => ({ totalBytes, freeBytes: Math.min(space(path).freeBytes, leftBytes) })
  else disk.capacityBytes = totalBytes - freeBytes + way * 4096
  return () => {
    Object.assign(disk, { capacityBytes, isFilledExternally: false })
    Reflect.deleteProperty(disk, 'space')
  }
}
