import assert from 'node:assert/strict'
import { FileCatalogue } from '#ternmq/base/file-catalogue.ts'
import { modules } from '#ternmq/server/modules.ts'
import { fileCatalogueOf } from '#ternmq/server/system/catalogue.ts'
import { declaredTableFiles } from '#ternmq/server/test-kit/declared-tables.ts'

export const STORE = '/store/'

export const declared = new FileCatalogue([...fileCatalogueOf(modules).all, ...declaredTableFiles()])

/** A thread runs one schedule at a time. */
const undeclared = new Set<string>()

/** For `onNewPath` of a disk. It does not throw, because the program would handle that as a fault of the disk. */
export function noteNewPath(path: string): void {
  if (path.startsWith(STORE) && !declared.find(path.slice(STORE.length))) undeclared.add(path)
}

/** I24: runs a schedule, and fails if a store has had an undeclared file at any time. */
export async function withDeclaredFiles<Result>(run: () => Promise<Result>): Promise<Result> {
  undeclared.clear()
  const result = await run()
  assert.ok(undeclared.size === 0, `I24: no StoreFile or table declares ${[...undeclared].join(', ')}`)
  return result
}
