import type { ScheduleKind } from '../schedule-kind.ts'
import { memberFaults, raftFaults } from './raft-faults.ts'
import { COUNTED_LINES, RaftSchedule } from './raft-schedule.ts'

const FAULTS = Object.keys({ ...raftFaults, ...memberFaults })

/** Schedules of a Raft group with clients. */
export const raftSchedules: ScheduleKind = {
  name: 'raft',
  about:
    'a Raft group with its NameServer and clients, with failing machines, disks and networks, and changing members',
  count: 153,
  shortCount: 40,
  expected: [
    ...FAULTS.map((fault) => `${fault} of the leader`),
    ...COUNTED_LINES,
    ...['slowSyncs', 'clockSkew'].map((fault) => `leader replaced after ${fault}`),
    ...['send', 'batch', 'delay', 'ordered', 'transaction'].flatMap((kind) => [
      `${kind} ok`,
      `${kind} unknown`,
    ]),
    ...[
      'pushed received delay',
      'popped received transaction',
      'ordered received ordered',
      'transaction checked',
    ],
  ],
  rare: FAULTS.map((fault) => `${fault} of another member`),
  run: (seed, notes) => new RaftSchedule(seed, notes).run(),
}
