import type { ScheduleKind } from '../schedule-kind.ts'
import { StoreSchedule } from './store-schedule.ts'

const works = ['append', 'large', 'batch', 'read', 'wait', 'expire', 'deleteTopic']

/** Schedules of a store without a broker. */
export const storeSchedules: ScheduleKind = {
  name: 'store',
  about: 'a store with a failing disk, kills, power losses and clock jumps',
  count: 5000,
  shortCount: 1000,
  expected: [
    ...works.flatMap((work) =>
      ['kill', 'lost', 'kept', 'torn', 'fullDisk', 'wallJump', 'damage'].map(
        (fault) => `${fault} in ${work}`,
      ),
    ),
    ...['kill', 'lost', 'kept', 'torn'].map((crash) => `${crash} in start`),
    ...works.map((work) => `restart after ${work}`),
    ...['commitlog', 'consumequeue', 'index'].flatMap((part) =>
      ['failedSync in datasync', 'failedWrite in write', 'shortWrite in write'].map(
        (fault) => `${fault} ${part}`,
      ),
    ),
    'queues and index built again',
    ...['stored', 'flushTimeout', 'notWritable', 'refused'].map((answer) => `result ${answer}`),
  ],
  run: (seed, notes) => new StoreSchedule(seed, notes).run(),
}
