import type { Steps } from '../../base/steps.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import type { EngineEntry } from './engine/engine.ts'
import { changesOf, decodeChanges, LINES, type TableChange } from './log/entry.ts'
import type { Journaled } from './log/journal-format.ts'
import type { Snapshot } from './log/snapshot.ts'

/** All state of a broker that is not in its commit log. */
export type RaftTables = Pick<ReplicaTables, 'contents' | 'follow' | 'prepare' | 'check' | 'apply'>

/**
 * Refuses entries that this member could not apply. It confirms entries before it applies them.
 * @throws MqError storeTooNew
 */
export function checkEntries(tables: Pick<RaftTables, 'check'>, entries: readonly EngineEntry[]): void {
  for (const entry of entries)
    for (const [name, content] of changesOf(entry))
      tables.check(name === LINES ? { lines: content.toString() } : { table: name })
}

/**
 * Sets the tables to their state after the last applied entry, before a node begins. Their files do not count:
 * a leader writes changes there before they are committed.
 */
export function* restoreTables(
  tables: Pick<RaftTables, 'prepare' | 'apply'>,
  { applied, entries, snapshot }: Pick<Journaled, 'applied' | 'entries' | 'snapshot'>,
): Steps {
  const changes = decodeChanges(snapshot.tables)
  for (const entry of entries.slice(0, applied - snapshot.index)) {
    for (const change of changesOf(entry)) changes.push(change)
    yield
  }
  // users and settings take effect at once, so their older versions must be left out
  const newest = new Map<string, TableChange>()
  for (const change of changes) newest.set(change[0], change)
  for (const change of changes) {
    const [name, content] = change
    if (name === LINES) tables.apply(content.toString())
    else if (newest.get(name) === change) (yield* tables.prepare(name, content))()
    yield
  }
}

/** Decodes the tables of a snapshot. The last step replaces them all. */
export function* takeTables(tables: Pick<RaftTables, 'prepare'>, snapshot: Snapshot): Steps {
  const takes: (() => void)[] = []
  for (const [name, content] of decodeChanges(snapshot.tables))
    takes.push(yield* tables.prepare(name, content))
  for (const take of takes) take()
}
