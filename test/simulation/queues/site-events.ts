import { clientFaults } from '../kafka/fault-steps.ts'
import { machineFaults } from '../machine/machine-faults.ts'
import { LINES } from './engine-site.ts'

const SHAPES = ['single', 'pair', 'group']
const FAULTS = ['kill', 'powerLoss', 'restart', ...Object.keys(machineFaults)]

/** What the tally of an `EngineSite` must have, with any protocol. */
export const SITE_EVENTS: Readonly<Record<'expected' | 'rare', readonly string[]>> = {
  expected: [
    'repeated delivery',
    'load from a restatement',
    ...SHAPES.map((shape) => `backlog in the segments of a ${shape}`),
  ],
  rare: [
    ...SHAPES.flatMap((shape) => [`${shape} with losses`, `${shape} without losses`]),
    ...SHAPES.flatMap((shape) => FAULTS.map((fault) => `${fault} of a ${shape}`)),
    ...['damagedLog of a group', 'decayedLogs of a group'],
    ...['takeover of a pair', 'isolation of a group', 'transfer of a group', 'lostDisk of a group'],
    ...[...LINES.counted, ...Object.keys(clientFaults)],
  ],
}
