import { messageOf } from '#ternmq/base/errors.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Logger } from '#ternmq/base/host.ts'
import { withDeclaredFiles } from '../declared-files.ts'
import { silent } from '../schedules.ts'
import { strictRun } from '../strict-run.ts'
import { ABSENT, coverageProblems } from './absent-files.ts'
import { runCell } from './cell-run.ts'
import { type Cell, cellsOf, ROLES, type Role, WITH_LOG, withLogFaults } from './cells.ts'
import type { Shape } from './replicas.ts'
import { SEGMENT_FILES } from './sorted-data.ts'
import { buildImages, type StoreImages } from './store-images.ts'

/** Number of cells with `--short`. */
export const SHORT_CELL_COUNT = 30

/** Their cells have images of their own, with a bucket. */
const TIER_FILES = /tier(-seat|Claim)\.json/

interface MatrixOptions {
  /** Selects cells by name. */
  readonly pattern: RegExp
  readonly seed: number
  /** Size of a sample. Default: all cells. */
  readonly count: number | undefined
  readonly failuresMax: number
  /** Whether the cells are printed instead of run. */
  readonly isListing: boolean
  /** Used if only one cell runs. */
  readonly log: Logger
}

/** Runs the matrix of damaged files. @returns the number of failures */
export async function runMatrix(print: (line: string) => void, options: MatrixOptions): Promise<number> {
  const { count, failuresMax, isListing, log, pattern, seed } = options
  const allRoles = Object.keys(ROLES) as Role[]
  // the name of a cell needs the images of one shape only
  const named = allRoles.find((role) => new RegExp(`^${role}:[^|]*$`).test(pattern.source))
  const all = await withDeclaredFiles(() => allCells(named ? [named] : allRoles, seed))
  const offered = pattern.source.includes(WITH_LOG) ? withLogFaults(all, seed) : all
  const cells = sampleOf(
    offered.filter(({ name }) => pattern.test(name)),
    seed,
  ).slice(0, count)
  const problems = named ? [] : coverageProblems(all)
  if (cells.length === 0) problems.push(`no cell matches ${pattern.source}; --list prints the names`)
  for (const problem of problems) print(`not ok matrix: ${problem}`)
  if (isListing) {
    for (const line of cells.map(describe).sort()) print(line)
    for (const [reason, files] of Object.entries(ABSENT)) print(`no cells for ${files.join(', ')}: ${reason}`)
    return problems.length
  }
  const startMs = performance.now()
  let [runCount, failedCount] = [0, 0]
  for (const cell of cells) {
    runCount++
    try {
      await strictRun(() => runCell(cell, cells.length === 1 ? log : silent))
    } catch (error) {
      print(`not ok matrix, seed ${seed}: ${describe(cell)}: ${messageOf(error)}`)
      print(`  to repeat: npm run test:faults -- simulation --only matrix --seed ${seed} --cell ${cell.name}`)
      if (++failedCount >= failuresMax) break
    }
  }
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0)
  const absentCount = Object.values(ABSENT).flat().length
  print(
    `matrix: ${runCount} of ${offered.length} cells in ${seconds} s; ${absentCount} declared files have none (--list)`,
  )
  return problems.length + failedCount
}

async function allCells(roles: readonly Role[], seed: number): Promise<Cell[]> {
  const built: Partial<Record<Shape, Record<'plain' | 'sorted' | 'tiered', StoreImages>>> = {}
  const cells: Cell[] = []
  for (const role of roles) {
    const { shape } = ROLES[role]
    built[shape] ??= {
      plain: await buildImages(shape, silent),
      sorted: await buildImages(shape, silent, { isSorted: true }),
      tiered: await buildImages(shape, silent, { isTiered: true }),
    }
    const { plain, sorted, tiered } = built[shape]
    cells.push(
      ...cellsOf(role, plain, seed),
      ...cellsOf(role, sorted, seed, SEGMENT_FILES).filter(({ file }) => file),
      ...cellsOf(role, tiered, seed, TIER_FILES).filter(({ file }) => file),
    )
  }
  return cells
}

/**
 * Orders cells so that each beginning is a sample: the declared files take turns. A file that is repaired from a
 * replica has four times as many turns, and one that is repaired from the log twice as many.
 */
function sampleOf(cells: readonly Cell[], seed: number): Cell[] {
  const weights: Readonly<Record<string, number>> = { replica: 4, log: 2 }
  const counts = new Map<Cell['file'], number>()
  const sorted = (list: readonly Cell[], rankOf: (cell: Cell) => number): Cell[] =>
    list
      .map((cell) => ({ cell, rank: rankOf(cell) }))
      .sort((one, other) => one.rank - other.rank)
      .map(({ cell }) => cell)
  const shuffled = sorted(cells, ({ name }) => new SeededRandom(`${seed} ${name}`).u32())
  return sorted(shuffled, ({ file }) => {
    const count = (counts.get(file) ?? 0) + 1
    counts.set(file, count)
    return count / (weights[file?.rules.repairedFrom ?? ''] ?? 1)
  })
}

function describe({ damage, ending, logDamage, name }: Cell): string {
  const second = logDamage ? `, ${logDamage.path} ${logDamage.fault} at byte ${logDamage.at}` : ''
  return damage ? `${name} (${ending}, ${damage.path} at byte ${damage.at}${second})` : name
}
