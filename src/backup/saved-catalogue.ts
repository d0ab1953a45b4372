import type { Disk } from '../base/host.ts'
import { CatalogueTable } from '../broker/tables/catalogue/catalogue-table.ts'
import { DEVICE_USERS, USERS } from '../protocol/catalogue/access-kinds.ts'
import type { EntryLog } from '../protocol/catalogue/entry-log.ts'
import { LOST_HASH } from './encrypted-hashes.ts'
import { dropTable, readTable, replaceTable, tableIn } from './saved-table.ts'
import type { OpenFile } from './state-files.ts'

/** A store's copy of the catalogue. Undefined if it cannot be read. */
export function catalogueIn(files: readonly OpenFile[]): EntryLog | undefined {
  return tableIn(files, newTable())?.log
}

/** Marks a store as restored, so that its brokers wait until they find their cluster. Replicas copy the mark. */
export function markRestored(disk: Disk, rootDir: string): void {
  const table = readTable(disk, rootDir, newTable)
  if (!table || table.log.position.revision === 0) return
  table.isRestored = true
  table.lacksSecrets =
    [...table.log.all(USERS)].some(([, { secret }]) => secret === LOST_HASH) ||
    [...table.log.all(DEVICE_USERS)].some(([, { text }]) => text === LOST_HASH)
  replaceTable(disk, rootDir, table)
}

/** Deletes the catalogue copy from a restored store. The other tables keep what they have applied from it. */
export function dropCatalogue(disk: Disk, rootDir: string): void {
  dropTable(disk, rootDir, newTable())
}

function newTable(): CatalogueTable {
  return new CatalogueTable(() => undefined)
}
