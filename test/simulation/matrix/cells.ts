import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { StoreFile } from '#ternmq/base/store-file.ts'
import { LOG_FOLDER } from '#ternmq/store/files/store-layout.ts'
import { declared } from '../declared-files.ts'
import { type Damage, FILE_FAULTS, pathsIn, planDamage } from '../machine/file-faults.ts'
import { ENDINGS, type Ending, LEADER, type StoreImages } from './store-images.ts'

/** The replica that gets the damage. It leads afterwards in all four cases. */
export const ROLES = {
  leader: { shape: 'group', index: LEADER },
  follower: { shape: 'group', index: 2 },
  master: { shape: 'pair', index: LEADER },
  slave: { shape: 'pair', index: 0 },
} as const

export type Role = keyof typeof ROLES

export interface Cell {
  /** `ROLE:KIND:PLACE:FAULT`, such as `slave:commitlog/N:middle:zeroed`. */
  readonly name: string
  readonly role: Role
  readonly images: StoreImages
  readonly ending: Ending
  /** Undefined in the cells which show that the checks pass without damage. */
  readonly file?: StoreFile
  readonly damage?: Damage
  /** A second fault on the same replica. */
  readonly logDamage?: Damage
}

/** Ends the names of cells with two faults. */
export const WITH_LOG = 'with-log'

/** All cells of a role. The seed chooses the damaged bytes, and the ending if the cell exists with both. */
export function cellsOf(role: Role, images: StoreImages, seed: number, wanted = /./): Cell[] {
  const cells = new Map<string, Cell>()
  for (const cell of ENDINGS.flatMap((ending) => cellsAfter({ role, images, ending }, seed, wanted)))
    if (!cells.has(cell.name) || (randomBelow(new SeededRandom(cell.name), 2) + seed) % 2 === 0)
      cells.set(cell.name, cell)
  return [...cells.values()]
}

/** Adds a fault of a log file, which the seed chooses, to the cells of all other files. */
export function withLogFaults(cells: readonly Cell[], seed: number): Cell[] {
  const ofLog = cells.filter(({ file }) => file === LOG_FOLDER)
  return cells.flatMap((cell) => {
    if (!cell.damage || cell.file === LOG_FOLDER) return []
    const name = `${cell.name}:${WITH_LOG}`
    const choices = ofLog.filter(
      ({ ending, images, role }) => images === cell.images && role === cell.role && ending === cell.ending,
    )
    const logDamage = choices[randomBelow(new SeededRandom(`${name} ${seed}`), choices.length)]?.damage
    return logDamage ? [{ ...cell, name, logDamage }] : []
  })
}

function cellsAfter(base: Pick<Cell, 'role' | 'images' | 'ending'>, seed: number, wanted: RegExp): Cell[] {
  const { ending, images, role } = base
  const own = (disks: readonly FaultyDisk[]): FaultyDisk => disks[ROLES[role].index] as FaultyDisk
  const disks = { disk: own(images[ending]), earlier: images.earlier.map(own) }
  // only a second fault would make a start read a `.bak`
  const paths = pathsIn(disks.disk).filter((path) => wanted.test(path) && !path.endsWith('.bak'))
  const damaged = declared.all.flatMap((file) =>
    placesOf(paths.filter((path) => file.covers(path))).flatMap(([place, path]) =>
      FILE_FAULTS.flatMap((fault): Cell[] => {
        const name = `${role}:${place}:${fault}`
        const damage = planDamage(disks, { path, fault }, new SeededRandom(`${name} ${seed}`))
        return damage ? [{ ...base, name, file, damage }] : []
      }),
    ),
  )
  return [{ ...base, name: `${role}:intact:${ending}` }, ...damaged]
}

/** The first, middle and last file of each kind, each file once. Paths of one kind differ only in numbers. */
function placesOf(paths: readonly string[]): (readonly [place: string, path: string])[] {
  const kindOf = (path: string): string => path.replace(/\d+(-[\da-f]{16}$)?/g, 'N')
  return [...new Set(paths.map(kindOf))].flatMap((kind) => {
    const files = paths
      .filter((path) => kindOf(path) === kind)
      .sort((one, other) => one.length - other.length)
    const names = new Map([
      [files.length >> 1, 'middle'],
      [0, 'first'],
      [files.length - 1, files.length > 1 ? 'last' : 'only'],
    ])
    return files.flatMap((path, index) =>
      names.has(index) ? [[`${kind}:${names.get(index)}`, path] as const] : [],
    )
  })
}
