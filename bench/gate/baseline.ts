import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus } from 'node:os'
import { join } from 'node:path'
import { benchDir } from '../measure/paths.ts'

/** Growth at which the check fails. */
const GROWTH_MAX = 1.25

/** Applies to a ratio from another machine. Copies, checksums and hashes depend on the CPU more than the reference does. */
const FOREIGN_GROWTH_MAX = 2

/** Has the ratios of the loads that hardly depend on the CPU. */
const ANY_MACHINE = 'any'

const PATH = join(benchDir, 'gate-baseline.json')

/** By load. */
type Ratios = Readonly<Record<string, number>>

const byMachine: Readonly<Record<string, Ratios>> = JSON.parse(readFileSync(PATH, 'utf8'))

export const MACHINE: string = `${cpuModel()}, Node.js ${Number.parseInt(process.versions.node, 10)}`

/** The recorded ratio of a load, which is 0 if there is none, and its allowed growth on this machine. */
export function baselineOf(load: string): { readonly ratio: number; readonly growthMax: number } {
  const own = [MACHINE, ANY_MACHINE].flatMap((machine) => byMachine[machine]?.[load] ?? [])
  if (own.length > 0) return { ratio: Math.min(...own), growthMax: GROWTH_MAX }
  const ratio = Math.max(...Object.values(byMachine).map((ratios) => ratios[load] ?? 0))
  return { ratio, growthMax: FOREIGN_GROWTH_MAX }
}

/** Replaces the ratios of this machine. */
export function writeBaseline(ratios: Ratios): void {
  writeFileSync(PATH, `${JSON.stringify({ ...byMachine, [MACHINE]: ratios }, undefined, 2)}\n`)
}

/** Virtual machines give several generations of a CPU the same name, so Linux's numbers follow it. */
function cpuModel(): string {
  const info = existsSync('/proc/cpuinfo') ? readFileSync('/proc/cpuinfo', 'latin1') : ''
  const numbers = /^cpu family\s*: (\d+)\nmodel\s*: (\d+)/m.exec(info)?.slice(1) ?? []
  return `${cpus()[0]?.model} ${numbers.join('/')}`.trim()
}
