import type { ScheduleKind } from '../schedule-kind.ts'
import { QueueSchedule } from './queue-schedule.ts'
import { SITE_EVENTS } from './site-events.ts'

/** Schedules of AMQP publishers and consumers. */
export const queueSchedules: ScheduleKind = {
  name: 'queues',
  about: 'AMQP clients with one broker, a master and its slave, or a Raft group',
  count: 300,
  expected: ['basic.ack', 'basic.get-ok', 'tx.commit-ok', 'tx.rollback-ok', ...SITE_EVENTS.expected],
  rare: ['basic.nack', ...SITE_EVENTS.rare],
  run: (seed, notes) => new QueueSchedule(seed, notes).run(),
}
