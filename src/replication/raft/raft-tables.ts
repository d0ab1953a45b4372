import type { Steps } from '../../base/steps.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import type { EngineEntry } from './engine/engine.ts'
import { CHANGE_LINES, changesOf, decodeChanges, type TableChange } from './log/entry.ts'
import type { JournalContent } from './log/journal-format.ts'
import type { Snapshot } from './log/snapshot.ts'

/** All state of a broker that is not in its commit log. */
export type RaftTables = Pick<ReplicaTables, 'contents' | 'follow' | 'prepare' | 'check' | 'apply'>

/**
 * Rejects entries that this member could not apply. This must be checked early, before it acknowledges them.
 * @throws MqError storeTooNew
 */
export function checkEntries(tables: Pick<RaftTables, 'check'>, entries: readonly EngineEntry[]): void {
  for (const entry of entries)
    for (const [name, content] of changesOf(entry))
      tables.check(name === CHANGE_LINES ? { lines: content.toString() } : { table: name })
}

/**
 * Restores the tables to the last applied entry, before a `RaftNode` starts. The table files are ignored, because a
 * leader writes uncommitted changes to them.
 */
export function* restoreTables(
  tables: Pick<RaftTables, 'prepare' | 'apply'>,
  { applied, entries, snapshot }: Pick<JournalContent, 'applied' | 'entries' | 'snapshot'>,
): Steps {
  const changes = decodeChanges(snapshot.tables)
  for (const entry of entries.slice(0, applied - snapshot.index)) {
    for (const change of changesOf(entry)) changes.push(change)
    yield
  }
  // Apply only each table's newest version, because older users and settings would take effect at once.
  const newest = new Map<string, TableChange>()
  for (const change of changes) newest.set(change[0], change)
  for (const change of changes) {
    const [name, content] = change
    if (name === CHANGE_LINES) tables.apply(content.toString())
    else if (newest.get(name) === change) (yield* tables.prepare(name, content))()
    yield
  }
}

/** Decodes the tables of a snapshot. The last step replaces them all. */
export function* loadSnapshotTables(tables: Pick<RaftTables, 'prepare'>, snapshot: Snapshot): Steps {
  const takes: (() => void)[] = []
  for (const [name, content] of decodeChanges(snapshot.tables))
    takes.push(yield* tables.prepare(name, content))
  for (const take of takes) take()
}
