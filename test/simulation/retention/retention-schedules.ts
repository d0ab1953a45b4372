import type { ScheduleKind } from '../schedule-kind.ts'
import { aimedFaults } from './aimed-faults.ts'
import { RetentionSchedule } from './retention-schedule.ts'
import { SHAPES } from './retention-site.ts'
import { JOBS } from './segment-jobs.ts'
import { TOPIC_PLANS } from './topic-plans.ts'

/** Schedules of retention, compaction and segments. */
export const retentionSchedules: ScheduleKind = {
  name: 'retention',
  about: 'topics with all kinds of retention, and faults while segments are written',
  count: 120,
  expected: [
    ...['powerLoss', 'fault in a sort', 'fault in a compaction', 'migration in a single'],
    ...SHAPES.flatMap((shape) => [
      `sort in a ${shape}`,
      `compaction in a ${shape}`,
      `decision in a ${shape}`,
    ]),
    ...TOPIC_PLANS.flatMap(({ actions }) => Object.keys(actions)),
  ],
  rare: [
    ...Object.keys(aimedFaults),
    ...JOBS.flatMap((job) => [`kill in a ${job}`, `powerLoss in a ${job}`]),
    ...SHAPES.map((shape) => `migration in a ${shape}`),
    ...['copy in a pair', 'copy in a group', 'damage in commitlog/', 'damage in commitlog/segments/'],
  ],
  run: (seed, notes) => new RetentionSchedule(seed, notes).run(),
}
