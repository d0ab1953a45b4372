import type { LimitCheck } from '../measure/limits.ts'
import { table } from '../measure/report.ts'
import type { MemorySample } from './memory-sample.ts'

/** A sample after a round. */
export interface RoundSample extends MemorySample {
  /** Cycles in which the process has taken part so far. */
  readonly cycles: number
  readonly seconds: number
}

/** The samples of each process. */
export type Series = Map<string, readonly RoundSample[]>

/** Rows of the table of a process. */
const ROWS = 6

/**
 * Growth per cycle: the median of the slopes between samples that are near each other. A leak
 * raises each of them. A cache that grows once, an election, or a sample with unfinished work
 * changes only a few.
 */
export function growthOf(points: readonly (readonly [cycles: number, value: number])[]): number {
  const distance = Math.max(1, Math.floor(points.length / 3))
  const slopes = points.slice(distance).map(([cycles, value], index) => {
    const [cyclesBefore = 0, before = 0] = points[index] ?? []
    return (value - before) / (cycles - cyclesBefore)
  })
  return slopes.sort((a, b) => a - b)[Math.floor((slopes.length - 1) / 2)] ?? Number.NaN
}

/** Checks that no process grows, and that most cycles did their work. */
export function verdictsOf(
  series: Series,
  setups: readonly { readonly name: string; readonly cycleCount: number; readonly failedCount: number }[],
  { bytesPerCycleMax, warmRounds }: { readonly bytesPerCycleMax: number; readonly warmRounds: number },
): LimitCheck[] {
  const ofProcesses = Array.from(series, ([name, samples]): LimitCheck => {
    const growth = (pick: (sample: RoundSample) => number): number =>
      growthOf(samples.slice(warmRounds - 1).map((sample) => [sample.cycles, pick(sample)]))
    const [heap, buffers] = [growth((each) => each.heapBytes), growth((each) => each.bufferBytes)]
    return {
      name,
      text: `heap ${heap.toFixed(0)}, buffers ${buffers.toFixed(0)} bytes per cycle (limit: ${bytesPerCycleMax} each)`,
      isPassed: heap <= bytesPerCycleMax && buffers <= bytesPerCycleMax,
    }
  })
  const ofSetups = setups.map(({ cycleCount, failedCount, name }) => ({
    name,
    text: `${cycleCount - failedCount} of ${cycleCount} cycles without an error`,
    isPassed: failedCount <= cycleCount / 2,
  }))
  return [...ofProcesses, ...ofSetups]
}

/** The growth and some samples of each process. */
export function soakReport(series: Series, verdicts: readonly LimitCheck[], warmRounds: number): string {
  const mib = (bytes: number | undefined, digits: number): string =>
    bytes === undefined ? '' : (bytes / 2 ** 20).toFixed(digits)
  const rows = [...series].flatMap(([name, samples]) => {
    const step = Math.ceil(samples.length / ROWS)
    const shown = samples.filter((_, index) => index === 0 || (samples.length - 1 - index) % step === 0)
    return shown.map((sample, index) => [
      index === 0 ? name : '',
      (sample.seconds / 60).toFixed(1),
      String(sample.cycles),
      ...[mib(sample.heapBytes, 2), mib(sample.bufferBytes, 2), mib(sample.rssBytes, 0)],
      ...[String(sample.openFiles), mib(sample.storeBytes, 2), sample.cpuS.toFixed(1)],
    ])
  })
  const head = ['process', 'minute', 'cycles', 'heap MiB', 'buffers MiB', 'RSS MiB', 'open files']
  const [first = []] = series.values()
  return [
    table([...head, 'store without log MiB', 'CPU s'], rows),
    `Growth after a warm-up of at least ${first[warmRounds - 1]?.cycles} cycles:`,
    table(
      ['check', 'result'],
      verdicts.map(({ name, text }) => [name, text]),
    ),
  ].join('\n\n')
}
