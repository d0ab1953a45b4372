import type { Steps } from '../../../base/steps.ts'
import { type JsonBody, JsonFields } from '../../../protocol/json/json-fields.ts'

/** A table that is small enough to be decoded in one turn. */
export interface SmallTable {
  /** Replaces the table's content. @throws MqError badBody if the content is incomplete */
  load(content: JsonBody): void
}

/** A table that can have very many entries. */
export interface LargeTable {
  /**
   * Decodes new content. The steps change nothing that is saved or shown to clients, so they may be abandoned, and the
   * table may be used and changed between them.
   * @returns a function that replaces the whole content at once
   * @throws MqError badBody if the content is incomplete
   */
  prepare(content: Buffer): Steps<() => void>
}

export type LoadedTable = (SmallTable | LargeTable) & { readonly fileName: string }

/** Like `LargeTable.prepare`, for a table of any size. The returned function can also throw MqError badBody. */
export function* prepareLoad(table: LoadedTable, content: Buffer): Steps<() => void> {
  if ('prepare' in table) return yield* table.prepare(content)
  const fields = yield* JsonFields.ofFileInSteps(content, table.fileName)
  return () => table.load(fields)
}
