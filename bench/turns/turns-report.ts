import type { LimitCheck } from '../measure/limits.ts'
import { table } from '../measure/report.ts'
import { LARGE_MESSAGES } from './loads.ts'
import type { QuietSend } from './quiet-client.ts'
import type { Turn, TurnRecord } from './turn-record.ts'

/** A period with one load, or with all. */
export interface Phase {
  readonly name: string
  readonly beginMs: number
  readonly endMs: number
  /** Rounds that its loads have completed. */
  readonly rounds: number
}

/** All that one run has measured. */
export interface TurnsResult {
  readonly phases: readonly Phase[]
  readonly records: ReadonlyMap<string, TurnRecord>
  readonly sends: readonly QuietSend[]
  /** What went wrong apart from the times. Each entry fails the run. */
  readonly failures: readonly string[]
}

/** The phase in which a Raft group gets another leader. */
export const TAKE_OVER = 'take-over'

const WITHOUT_LIMIT: readonly string[] = [LARGE_MESSAGES, TAKE_OVER]
const SHORT_MS = 20
const SHORT_PERCENT_MIN = 99.9
const TURN_MS_MAX = 40
const SEND_MS_MAX = 50
const LISTED_TURNS = 12

type Measure = 'wallMs' | 'cpuMs'
type PlacedTurn = Turn & { readonly broker: string; readonly phase: string }

/**
 * Compares a run with the limits.
 * @param measure time of a turn that counts. With CPU time, the quiet client has no limit
 */
export function turnsReport(result: TurnsResult, measure: Measure): { text: string; checks: LimitCheck[] } {
  const { phases, records, failures } = result
  const phaseAt = (atMs: number) => phases.find(({ beginMs, endMs }) => atMs >= beginMs && atMs < endMs)?.name
  const all = placedTurns(records, phaseAt)
  const pauses = [...records.values()].flatMap(({ gcPauses }) => gcPauses)
  const slowestSend = (isIn: (phase: string | undefined) => boolean) =>
    maxOf(
      result.sends.filter(({ endMs }) => isIn(phaseAt(endMs))),
      ({ beginMs, endMs }) => endMs - beginMs,
    )
  const turns = all.filter(({ phase }) => !WITHOUT_LIMIT.includes(phase))
  const sendMs = slowestSend((phase) => phase !== undefined && !WITHOUT_LIMIT.includes(phase))
  const share = (by: Measure) => (100 * turns.filter((turn) => turn[by] < SHORT_MS).length) / turns.length
  const longest = (by: Measure) => maxOf(turns, (turn) => turn[by])
  const checks = checksOf(share(measure), longest(measure), measure === 'cpuMs' ? undefined : sendMs)
  const both = (cell: (by: Measure) => string) => [cell('wallMs'), cell('cpuMs')]
  const totals = table(
    ['', 'elapsed', 'CPU time'],
    [
      [`share of ${turns.length} turns below ${SHORT_MS} ms`, ...both((by) => `${share(by).toFixed(3)} %`)],
      ['longest turn', ...both((by) => `${ms(longest(by))} ms`)],
      ['slowest send of the quiet client', `${ms(sendMs)} ms`],
      [
        `longest of ${pauses.length} garbage collections`,
        `${ms(maxOf(pauses, ({ durationMs }) => durationMs))} ms`,
      ],
      ['longest turn with garbage collection', `${ms(maxOf(turns, ({ wallMs, gcMs }) => wallMs + gcMs))} ms`],
    ],
  )
  const loads = loadTable(phases, all, {
    measure,
    sendMsOf: (name) => slowestSend((phase) => phase === name),
  })
  const text = [
    totals,
    loads,
    longestTurns(
      all.filter(({ phase }) => phase !== LARGE_MESSAGES),
      measure,
    ),
    ...failures.map((failure) => `FAILED: ${failure}`),
  ]
  checks.push({ name: 'loads', text: failures.join('; '), isPassed: failures.length === 0 })
  return { text: text.join('\n\n'), checks }
}

function checksOf(shortPercent: number, longestMs: number, sendMs: number | undefined): LimitCheck[] {
  const below = (name: string, timeMs: number, limitMs: number): LimitCheck => ({
    name,
    text: `${ms(timeMs)} ms (limit: ${limitMs})`,
    isPassed: timeMs < limitMs,
  })
  return [
    {
      name: `turns below ${SHORT_MS} ms`,
      text: `${shortPercent.toFixed(3)} % (at least ${SHORT_PERCENT_MIN})`,
      isPassed: shortPercent >= SHORT_PERCENT_MIN,
    },
    below('longest turn', longestMs, TURN_MS_MAX),
    ...(sendMs === undefined ? [] : [below('slowest send of the quiet client', sendMs, SEND_MS_MAX)]),
  ]
}

function placedTurns(
  records: TurnsResult['records'],
  phaseAt: (atMs: number) => string | undefined,
): PlacedTurn[] {
  return [...records].flatMap(([broker, { turns }]) =>
    turns.flatMap((turn) => {
      const phase = phaseAt(turn.endMs)
      return phase === undefined ? [] : [{ ...turn, broker, phase }]
    }),
  )
}

function loadTable(
  phases: readonly Phase[],
  all: readonly PlacedTurn[],
  { measure, sendMsOf }: { measure: Measure; sendMsOf: (phase: string) => number },
): string {
  return table(
    [
      'load',
      'rounds',
      'turns',
      `${SHORT_MS} ms or more`,
      'longest ms',
      'longest CPU ms',
      'most GC ms',
      'slowest send ms',
    ],
    phases.map(({ name, rounds }) => {
      const own = all.filter(({ phase }) => phase === name)
      return [
        WITHOUT_LIMIT.includes(name) ? `${name} (not counted)` : name,
        ...[rounds, own.length, own.filter((turn) => turn[measure] >= SHORT_MS).length].map(String),
        ms(maxOf(own, ({ wallMs }) => wallMs)),
        ms(maxOf(own, ({ cpuMs }) => cpuMs)),
        ms(maxOf(own, ({ gcMs }) => gcMs)),
        ms(sendMsOf(name)),
      ]
    }),
  )
}

/** Lists the longest turns. Of those with the same code, it lists only the longest. */
function longestTurns(turns: readonly PlacedTurn[], measure: Measure): string {
  const hasCode = turns.some(({ code }) => code)
  const sorted = turns.toSorted((one, other) => other[measure] - one[measure])
  const seen = new Set<string | undefined>()
  const listed = hasCode ? sorted.filter(({ code }) => code && !seen.has(code) && seen.add(code)) : sorted
  return table(
    [
      'longest turns: load',
      'broker',
      'ms',
      'CPU ms',
      'ms without a core',
      'GC ms',
      ...(hasCode ? ['code'] : []),
    ],
    listed
      .slice(0, hasCode ? 2 * LISTED_TURNS : LISTED_TURNS)
      .map(({ phase, broker, wallMs, cpuMs, queuedMs, gcMs, code = '' }) => [
        phase,
        broker,
        ...[wallMs, cpuMs, queuedMs, gcMs].map(ms),
        code,
      ]),
  )
}

function maxOf<Item>(items: readonly Item[], figureOf: (item: Item) => number): number {
  return items.reduce((max, item) => Math.max(max, figureOf(item)), 0)
}

function ms(value: number): string {
  return value.toFixed(1)
}
