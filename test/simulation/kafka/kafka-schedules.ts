import type { ScheduleKind } from '../schedule-kind.ts'
import { clientFaults } from './fault-steps.ts'
import { COUNTED_LINES, KafkaSchedule } from './kafka-schedule.ts'

const SHAPES = ['single', 'pair', 'group']

/** Schedules of Kafka's producers and consumers. */
export const kafkaSchedules: ScheduleKind = {
  name: 'kafka',
  about:
    "Kafka's transactions and idempotent sends, with one broker, a master and its slave, or a Raft group",
  count: 300,
  shortCount: 34,
  expected: [
    ...SHAPES.flatMap((shape) => [
      `kill of a ${shape}`,
      `crashSoon of a ${shape}`,
      `${shape} without losses`,
    ]),
    ...['powerLoss of a single', 'takeover of a pair', 'isolation of a group', 'blackout of a group'],
    ...Object.keys(clientFaults),
    ...COUNTED_LINES,
    'open transaction in segments',
    ...['open', 'aborted', 'unknown', 'committed'].map((outcome) => `transaction ${outcome}`),
    ...['late EndTxn', 'late TxnOffsetCommit', 'late Produce', 'request of a zombie'],
    ...['epoch renewed', 'producer id renewed', 'idempotent batch', 'copied', 'not copied'],
  ],
  rare: [
    ...SHAPES.flatMap((shape) => [
      `powerLoss of a ${shape}`,
      `restart of a ${shape}`,
      `${shape} with losses`,
    ]),
    'transfer of a group',
    'truncation detected',
  ],
  run: (seed, notes) => new KafkaSchedule(seed, notes).run(),
}
