import { clientFaults } from '../kafka/fault-steps.ts'
import { machineFaults } from '../machine/machine-faults.ts'
import type { ScheduleKind } from '../schedule-kind.ts'
import { LINES, QueueSchedule } from './queue-schedule.ts'

const SHAPES = ['single', 'pair', 'group']
const FAULTS = ['kill', 'powerLoss', 'restart', ...Object.keys(machineFaults)]

/** Schedules of AMQP publishers and consumers. */
export const queueSchedules: ScheduleKind = {
  name: 'queues',
  about: 'AMQP clients with one broker, a master and its slave, or a Raft group',
  count: 300,
  shortCount: 6,
  expected: [
    ...[
      'basic.ack',
      'basic.get-ok',
      'tx.commit-ok',
      'tx.rollback-ok',
      'repeated delivery',
      'load from a restatement',
    ],
    ...SHAPES.map((shape) => `backlog in the segments of a ${shape}`),
  ],
  rare: [
    ...SHAPES.flatMap((shape) => [`${shape} with losses`, `${shape} without losses`]),
    ...SHAPES.flatMap((shape) => FAULTS.map((fault) => `${fault} of a ${shape}`)),
    ...['takeover of a pair', 'isolation of a group', 'transfer of a group', 'lostDisk of a group'],
    ...['basic.nack', ...LINES.counted, ...Object.keys(clientFaults)],
  ],
  run: (seed, notes) => new QueueSchedule(seed, notes).run(),
}
