import type { ScheduleKind } from '../schedule-kind.ts'
import { LAYOUTS, layoutOf } from './layouts.ts'
import { SpreadSchedule } from './spread-schedule.ts'
import { preparedDisks } from './spread-site.ts'
import { coverageOf } from './steps.ts'

export const spreadSchedules: ScheduleKind = {
  name: 'spread',
  about: "Kafka's transactions over three groups, with faults at each step of a commit",
  count: 1000,
  expected: ['transaction committed', 'transaction aborted', 'copied', 'resumed commit'],
  rare: [...LAYOUTS.map(({ name }) => name), 'request of a zombie', 'coordinator moved', 'slave promoted'],
  summary: coverageOf,
  run: async (seed, notes) => new SpreadSchedule(seed, notes, await preparedDisks(layoutOf(seed))).run(),
}
