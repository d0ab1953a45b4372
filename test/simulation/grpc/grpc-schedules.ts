import { clientFaults } from '../kafka/fault-steps.ts'
import type { ScheduleKind } from '../schedule-kind.ts'
import { GrpcSchedule } from './grpc-schedule.ts'
import { sendKinds } from './producing.ts'

const SHAPES = ['single', 'group']

/** Schedules of 5.x producers and consumers. */
export const grpcSchedules: ScheduleKind = {
  name: 'grpc',
  about: 'producers and consumers that speak gRPC, with one broker or a Raft group',
  count: 120,
  expected: [
    ...Object.keys(sendKinds).map((kind) => `${kind} ok`),
    ...['transaction checked', 'slow handler of pushed', 'slow handler of popped'],
    ...['response waits for a window', 'ReceiveMessage lost'],
  ],
  rare: [
    ...SHAPES.flatMap((shape) => [`kill of a ${shape}`, `${shape} without losses`]),
    ...SHAPES.flatMap((shape) =>
      ['powerLoss', 'restart', 'fullDisk'].map((fault) => `${fault} of a ${shape}`),
    ),
    ...['GOAWAY', 'request waits for a window', 'transaction parked'],
    ...['isolation of a group', 'transfer of a group', ...Object.keys(clientFaults)],
  ],
  run: (seed, notes) => new GrpcSchedule(seed, notes).run(),
}
