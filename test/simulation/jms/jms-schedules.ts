import { SITE_EVENTS } from '../queues/site-events.ts'
import type { ScheduleKind } from '../schedule-kind.ts'
import { JmsSchedule } from './jms-schedule.ts'

/** Schedules of JMS producers and consumers. */
export const jmsSchedules: ScheduleKind = {
  name: 'jms',
  about: 'OpenWire clients with one broker, a master and its slave, or a Raft group',
  count: 300,
  expected: [
    ...['send: ok', 'commit: ok', 'rollback', 'repeated send', 'replayed transaction', 'delayed send'],
    'crash at a request',
  ],
  rare: ['send: no resource', 'commit: rolled back', ...SITE_EVENTS.expected, ...SITE_EVENTS.rare],
  run: (seed, notes) => new JmsSchedule(seed, notes).run(),
}
