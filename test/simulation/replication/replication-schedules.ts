import type { ScheduleKind } from '../schedule-kind.ts'
import { eventNames, ReplicationSchedule } from './replication-schedule.ts'

/** Schedules of a master and its slaves, without gateways. */
export const replicationSchedules: ScheduleKind = {
  name: 'replication',
  about: 'a master and one to three slaves, with failing machines, disks and networks',
  count: 10_000,
  shortCount: 500,
  expected: [
    ...eventNames.flatMap((event) => [`${event} of a master`, `${event} of a slave`]),
    ...['kill', 'lost', 'kept', 'torn'].flatMap((how) => [`${how} of a master`, `${how} of a slave`]),
    ...["RocketMQ's form", "TernMQ's form"].flatMap((form) =>
      [1, 2, 3].flatMap((copies) =>
        ['SYNC_FLUSH', 'ASYNC_FLUSH'].map((mode) => `${form}, ${copies} copies, ${mode}`),
      ),
    ),
    ...['a slave becomes the master', 'a diverged slave is refused'],
    ...['stored', 'flushTimeout', 'replicaTimeout', 'notWritable', 'refused'].map(
      (outcome) => `result ${outcome}`,
    ),
  ],
  run: (seed, notes) => new ReplicationSchedule(seed, notes).run(),
}
