import type { ScheduleKind } from '../schedule-kind.ts'
import { ClusterSchedule, eventNames } from './cluster-schedule.ts'

/** Schedules of a broker with clients. */
export const clusterSchedules: ScheduleKind = {
  name: 'cluster',
  about:
    'a broker with its NameServer and all kinds of clients, in some schedules with a slave, with failing machines and networks',
  count: 500,
  shortCount: 80,
  expected: [
    ...eventNames.map((event) => `${event} of a running broker`),
    ...['send', 'batch', 'delay', 'ordered', 'transaction'].flatMap((kind) =>
      ['ok', 'unsynced', 'unknown', 'refused'].map((outcome) => `${kind} ${outcome}`),
    ),
    ...['pushed', 'popped'].flatMap((group) =>
      ['send', 'batch', 'oneway', 'delay', 'transaction'].map((kind) => `${group} received ${kind}`),
    ),
    ...['damagedFile of a complete pair', 'decayedLogs of a complete pair'],
    ...['ordered received ordered', 'transaction checked', 'transaction parked'],
    ...['put', 'delete', 'read'].flatMap((request) =>
      ['confirmed', 'unknown'].map((outcome) => `topic ${request} ${outcome}`),
    ),
    ...['lock true', 'lock false', 'lock unknown', 'unlock confirmed', 'unlock unknown'],
  ],
  run: (seed, notes) => new ClusterSchedule(seed, notes).run(),
}
