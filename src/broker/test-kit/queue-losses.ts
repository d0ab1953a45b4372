import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../base/host.ts'
import { deleteBelow } from '../../store/files/delete-below.ts'
import { imageOf } from '../../store/test-kit/test-crash.ts'
import { queueOf, type TestRecord, TestRetention } from './test-retention.ts'

export const COMPACT = { 'cleanup.policy': 'compact' }
export const QUEUES = '/store/consumequeue'
export const STOPS = ['stop', 'kill'] as const

export type Damage = (disk: Disk) => void

export function removal(path: string): Damage {
  return (disk) => {
    deleteBelow(disk, QUEUES + path)
    disk.rmdirSync(QUEUES + path)
  }
}

export function lossesOf(topic: string, queueId = 0): Record<string, Damage> {
  return {
    [`the folder of ${topic}`]: removal(`/${topic}`),
    [`the folders in that of ${topic}`]: (disk) => deleteBelow(disk, `${QUEUES}/${topic}`),
    [`the folder of ${topic}/${queueId}`]: removal(`/${topic}/${queueId}`),
    [`the files of ${topic}/${queueId}`]: (disk) => deleteBelow(disk, `${QUEUES}/${topic}/${queueId}`),
  }
}

export const ALL = { 'the folder of all queues': removal('') }

export async function restart(
  kept: TestRetention,
  stop: (typeof STOPS)[number],
  damage?: Damage,
): Promise<TestRetention> {
  if (stop === 'stop') await kept.test.close()
  else await kept.clock.advance(11_000)
  kept.disk.crash()
  const disk = imageOf(kept.disk, 'kill')
  damage?.(disk)
  return new TestRetention({
    disk,
    features: kept.features,
    clock: new VirtualClock(kept.clock.nowMs() + 1000),
  })
}

/** Each record has a key of its own. */
export function putSome(kept: TestRetention, count: number): TestRecord[] {
  const queue = queueOf(kept.broker, 'T')
  return Array.from({ length: count }, () => kept.put(queue, `k${queue.nextOffset}`, 'v'))
}
