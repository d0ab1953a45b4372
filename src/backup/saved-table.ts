// Reads and writes single metadata tables of a store whose broker is not running.
import { backupPathOf, readFile } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import { replaceWithoutBackupSync } from '../base/lone-file.ts'
import { runToEnd } from '../base/steps.ts'
import { CRC_DIGITS, journalsIn, textsOf } from '../broker/tables/metadata/journal-lines.ts'
import type { KeyedTable } from '../broker/tables/metadata/keyed-table.ts'
import { isLineOf } from '../broker/tables/metadata/metadata.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { JOURNAL_FOLDER } from '../store/files/store-layout.ts'
import { contentOf, type OpenFile } from './state-files.ts'

type SavedTable = Pick<KeyedTable<unknown>, 'fileName' | 'journalKind' | 'prepare' | 'replay' | 'content'>

/** Loads an empty table object from a store's files. @returns undefined if the table cannot be read */
export function tableIn<Table extends SavedTable>(
  files: readonly OpenFile[],
  table: Table,
): Table | undefined {
  const own = files.filter(({ path }) => path === pathOf(table))
  const journals = files
    .filter(({ path }) => path.startsWith(JOURNAL_FOLDER.pattern))
    .sort((one, other) => (one.path < other.path ? -1 : 1))
  return loadTableFrom(table, own.map(contentOf)[0], journals.map(contentOf))
}

/** @returns undefined if neither the table nor its previous version can be read */
export function readTable<Table extends SavedTable>(
  disk: Disk,
  rootDir: string,
  create: () => Table,
): Table | undefined {
  const [path, dir] = [`${rootDir}/${pathOf(create())}`, JOURNAL_FOLDER.pathIn(rootDir)]
  const journals = journalsIn(disk, dir).flatMap((name) => readFile(disk, `${dir}/${name}`) ?? [])
  const saved = readFile(disk, path)
  return (
    (saved && loadTableFrom(create(), saved, journals)) ??
    loadTableFrom(create(), readFile(disk, backupPathOf(path)), journals)
  )
}

/** Overwrites a table file. Use it only during a restore: it is not atomic, and ignores twins. */
export function replaceTable(disk: Disk, rootDir: string, table: SavedTable): void {
  dropTable(disk, rootDir, table)
  disk.mkdirSync(`${rootDir}/config`)
  replaceWithoutBackupSync(disk, `${rootDir}/${pathOf(table)}`, fastJsonBytes(table.content()))
}

function pathOf({ fileName }: SavedTable): string {
  return `config/${fileName}`
}

function loadTableFrom<Table extends SavedTable>(
  table: Table,
  saved: Buffer | undefined,
  journals: readonly Buffer[],
): Table | undefined {
  const { journalKind } = table
  const load = (content: Buffer): void => runToEnd(table.prepare(content))()
  const lines = journals.flatMap((journal) =>
    [...textsOf(journal)].filter((line) => isLineOf(journalKind, line)),
  )
  try {
    if (saved) load(saved)
    for (const line of lines)
      if (line.indexOf(journalKind) === 0) table.replay(line.toString('utf8', 1))
      else load(line.subarray(2))
    return table
  } catch (error) {
    // Ignore the damage here: the backup reports it when it copies the file.
    if (error instanceof MqError || error instanceof SyntaxError) return undefined
    throw error
  }
}

/** Deletes a table's files. Use it only during a restore. */
export function dropTable(disk: Disk, rootDir: string, table: SavedTable): void {
  for (const path of [pathOf(table), backupPathOf(pathOf(table))])
    if (disk.statSync(`${rootDir}/${path}`)) disk.unlinkSync(`${rootDir}/${path}`)
  const dir = JOURNAL_FOLDER.pathIn(rootDir)
  for (const name of journalsIn(disk, dir)) {
    const content = readFile(disk, `${dir}/${name}`) ?? Buffer.alloc(0)
    const kept: Buffer[] = []
    let at = 0
    for (const text of textsOf(content)) {
      const end = at + CRC_DIGITS + text.length + 2
      if (!isLineOf(table.journalKind, text)) kept.push(content.subarray(at, end))
      at = end
    }
    replaceWithoutBackupSync(disk, `${dir}/${name}`, Buffer.concat(kept))
  }
}
