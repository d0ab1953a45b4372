import type { ScheduleKind } from '../schedule-kind.ts'
import { CatalogueSchedule } from './catalogue-schedule.ts'
import { groupFaults } from './group-faults.ts'
import { ScaleSchedule } from './scale-schedule.ts'

export const catalogueSchedules: ScheduleKind = {
  name: 'catalogue',
  about: 'groups that share topics and users',
  count: 200,
  expected: ['edit confirmed', 'revocation confirmed', 'topic changed', 'topic deleted', 'send acknowledged'],
  rare: [
    ...['edit refused', 'edit unknown', 'revocation failed', 'late group', 'hand-over', 'drain ended'],
    'changed over a broken link',
    ...Object.keys(groupFaults).map((fault) => `${fault} of a joined cluster`),
  ],
  run: (seed, notes) => new CatalogueSchedule(seed, notes).run(),
}

export const scaleSchedules: ScheduleKind = {
  name: 'scale',
  about: 'the traffic of a catalogue with 20 groups; a seed from 21 to 401 is the number of groups',
  count: 20,
  expected: [],
  run: (seed, notes) => new ScaleSchedule(seed, notes).run(),
}
