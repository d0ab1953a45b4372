import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { anyOf } from '../catalogue/stage.ts'
import type { Tally } from '../tally.ts'
import { layoutOf } from './layouts.ts'

const FAULTS = ['kill', 'powerLoss', 'pause', 'partition'] as const

const ROLES = ['coordinator', 'participant'] as const

type Role = (typeof ROLES)[number]

/** A fault, and the group that gets it. `late` lets a request arrive after its repetition. */
type Blow =
  | { readonly fault: (typeof FAULTS)[number]; readonly role: Role }
  | { readonly fault: 'kill' | 'powerLoss'; readonly role: 'all' }
  | { readonly fault: 'late'; readonly role: 'call' }

const BLOWS: readonly Blow[] = [
  ...ROLES.flatMap((role) => FAULTS.map((fault) => ({ fault, role }))),
  { fault: 'kill', role: 'all' },
  { fault: 'powerLoss', role: 'all' },
  { fault: 'late', role: 'call' },
]

export interface Step {
  readonly name: string
  /** The role of the broker that logs the step, or gets the request. In a move, the source is the coordinator. */
  readonly at: Role
  /** What must happen for the step, besides transactions. */
  readonly needs?: 'offsets' | 'move' | 'lazy vote' | 'idle producer' | 'missing decision'
}

/** A step in a run. */
export interface Occurrence {
  readonly name: string
  readonly host: string
  /** The host with the other role, if it is known. */
  readonly other?: string | undefined
  /** Closes the caller's end, and holds back what it has sent. @returns delivers that */
  readonly hold?: () => () => void
}

export const PEER_CALLS = [
  { name: 'extend', code: 31_340, at: 'participant' },
  { name: 'prepare', code: 31_341, at: 'participant' },
  { name: 'secure', code: 31_346, needs: 'lazy vote', at: 'participant' },
  { name: 'end', code: 31_342, at: 'participant' },
  { name: 'settle', code: 31_345, needs: 'idle producer', at: 'participant' },
  { name: 'offsets', code: 31_344, needs: 'offsets', at: 'coordinator' },
  { name: 'owner', code: 31_330, needs: 'offsets', at: 'participant' },
  { name: 'cargo', code: 31_321, needs: 'move', at: 'coordinator' },
] as const

/** The steps that brokers log, and moments of calls: the request is `sent` and `received`, then `answered` and `confirmed`. */
export const STEPS: readonly Step[] = [
  { name: 'extended', at: 'participant' },
  { name: 'recorded', at: 'coordinator' },
  { name: 'preparing', at: 'coordinator' },
  { name: 'prepare-stored', at: 'participant' },
  { name: 'accepted', needs: 'lazy vote', at: 'coordinator' },
  { name: 'prepared', at: 'participant' },
  { name: 'voted', at: 'coordinator' },
  { name: 'decided', at: 'coordinator' },
  { name: 'decision-durable', at: 'coordinator' },
  { name: 'ended', at: 'participant' },
  { name: 'end-durable', needs: 'idle producer', at: 'participant' },
  { name: 'settled', needs: 'idle producer', at: 'coordinator' },
  { name: 'asking', needs: 'missing decision', at: 'participant' },
  { name: 'Produce confirmed', at: 'participant' },
  { name: 'TxnOffsetCommit confirmed', needs: 'offsets', at: 'coordinator' },
  { name: 'EndTxn sent', at: 'coordinator' },
  { name: 'EndTxn confirmed', at: 'coordinator' },
  ...PEER_CALLS.map((call) => ({ ...call, name: `${call.name} sent` })),
  ...['received', 'answered', 'confirmed'].map(
    (moment): Step => ({ name: `cargo ${moment}`, needs: 'move', at: 'coordinator' }),
  ),
  { name: 'slots switched', needs: 'move', at: 'participant' },
]

/** A blow at a step. */
export interface Aim {
  readonly step: Step
  readonly blow: Blow
}

/** Clients make their requests late themselves. */
export const AIMS: readonly Aim[] = STEPS.flatMap((step) =>
  BLOWS.filter(
    ({ fault }) => fault !== 'late' || PEER_CALLS.some(({ name }) => step.name === `${name} sent`),
  ).map((blow) => ({ step, blow })),
)

export function nameOf({ blow, step }: Aim): string {
  return `${step.name}: ${blow.fault} of ${blow.role}`
}

/** One or two. A branch asks only after a fault of its coordinator, so that comes before. */
export function aimsOf(seed: number): Aim[] {
  const random = new SeededRandom(`aims ${seed}`)
  const aims = AIMS.filter(({ step }) => step.needs !== 'lazy vote' || !layoutOf(seed).isSyncFlush)
  const causes = AIMS.filter(({ blow, step }) => step.name === 'prepared' && blow.role !== 'participant')
  return Array.from({ length: anyOf(random, [1, 1, 2]) }, () => anyOf(random, aims)).flatMap((aim) =>
    aim.step.needs === 'missing decision' ? [anyOf(random, causes), aim] : aim,
  )
}

/** A table with the number of each blow at each step. */
export function coverageOf(tally: Tally): string[] {
  const line = (title: string, cellOf: (blow: Blow) => string | number): string =>
    title.padEnd(26) + BLOWS.map((blow) => String(cellOf(blow)).padStart(12)).join('')
  const names = AIMS.map(nameOf)
  const countOf = (name: string): string | number => (names.includes(name) ? tally.of(name) : '-')
  const total = names.reduce((sum, name) => sum + tally.of(name), 0)
  return [
    line('', ({ role }) => role),
    line('step', ({ fault }) => fault),
    ...STEPS.map((step) => line(step.name, (blow) => countOf(nameOf({ step, blow })))),
    `${total} faults in ${names.length - tally.missing(names).length} of ${names.length} cells`,
  ]
}
