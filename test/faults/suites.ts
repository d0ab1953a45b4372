import { amqpFullDisk } from './amqp-full-disk.ts'
import { failedSync } from './failed-sync.ts'
import { fullDisk } from './full-disk.ts'
import { kafkaFullDisk } from './kafka-full-disk.ts'
import { owners } from './owners.ts'
import { pauseSuite } from './pause.ts'
import { powerCut } from './power-cut.ts'
import type { Suite } from './suite.ts'
import { wornDisk } from './worn-disk.ts'

/** All suites, in the order in which they run. */
export const suites: readonly Suite[] = [
  pauseSuite,
  owners,
  failedSync,
  wornDisk,
  fullDisk,
  kafkaFullDisk,
  amqpFullDisk,
  powerCut,
]
