import { hostname, totalmem, uptime } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import type { Host, Logger } from '../../host.ts'
import { SlabAllocator } from '../../slabs.ts'
import { collectWhenIdle, trimMemorySoon } from './garbage.ts'
import { bootId } from './process-table.ts'
import { RealClock } from './real-clock.ts'
import { RealDisk } from './real-disk.ts'
import { realLookup } from './real-lookup.ts'
import { RealNet } from './real-net.ts'
import { RealRandom } from './real-random.ts'

/** Creates the `Host` with the real clock, disk and network of this machine. */
export function realHost(log: Logger): Host {
  return {
    clock: new RealClock(),
    random: new RealRandom(),
    disk: new RealDisk(),
    net: new RealNet(log),
    lookup: realLookup,
    log,
    memoryBytes: memoryBytes(),
    heapBytesMax: getHeapStatistics().heap_size_limit,
    largeBuffers: () => new SlabAllocator(collectWhenIdle),
    trimMemory: trimMemorySoon,
    bootId: bootId() || undefined,
    bootTime: () => ({ machine: hostname(), atMs: Math.round(Date.now() - uptime() * 1000) }),
  }
}

/** The memory limit of the container if it is lower than the memory of the machine, as in the JVM. */
function memoryBytes(): number {
  const limitBytes = process.constrainedMemory()
  return limitBytes ? Math.min(limitBytes, totalmem()) : totalmem()
}
