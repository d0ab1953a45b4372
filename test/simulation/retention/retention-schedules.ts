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
  shortCount: 8,
  expected: [
    ...Object.keys(aimedFaults),
    ...JOBS.map((job) => `fault in a ${job}`),
    ...SHAPES.flatMap((shape) => [`sort in a ${shape}`, `compaction in a ${shape}`]),
    ...TOPIC_PLANS.flatMap(({ actions }) => Object.keys(actions)),
    'damage in commitlog/segments/',
  ],
  rare: [
    ...JOBS.flatMap((job) => ['kill', 'powerLoss', 'isolation'].map((fault) => `${fault} in a ${job}`)),
    'damage in commitlog/',
  ],
  run: (seed, notes) => new RetentionSchedule(seed, notes).run(),
}
