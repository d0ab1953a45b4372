import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { benchDir } from '../measure/paths.ts'
import type { Parts } from './reference.ts'

const PATH = join(benchDir, 'gate-baseline.json')

/** The CPU time of each load, divided by that of each part of the reference. */
type Baseline = Readonly<Record<string, Parts>>

const baseline: Baseline = JSON.parse(readFileSync(PATH, 'utf8'))

/**
 * The factor by which a load has become slower; NaN if it has no baseline. Slower code raises both ratios. Another
 * CPU model changes the time of a load by a factor between those of the two parts, so it raises only one ratio.
 */
export function growthOf(load: string, { compute, copy }: Parts): number {
  const recorded = baseline[load]
  return recorded ? Math.min(compute / recorded.compute, copy / recorded.copy) : Number.NaN
}

/** Replaces the baseline, with three significant digits. */
export function writeBaseline(ratios: Baseline): void {
  const round = (_: string, value: unknown): unknown =>
    typeof value === 'number' ? Number(value.toPrecision(3)) : value
  writeFileSync(PATH, `${JSON.stringify(ratios, round, 2)}\n`)
}
