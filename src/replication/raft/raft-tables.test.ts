import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { CHANGE_LINES, encodeChanges, encodeEntry, type TableChange } from './log/entry.ts'
import { NO_SNAPSHOT } from './log/snapshot.ts'
import { loadSnapshotTables, restoreTables } from './raft-tables.ts'

class Tables {
  readonly seen: string[] = [];

  *prepare(name: string, content: Buffer): Steps<() => void> {
    yield
    return () => this.seen.push(`${name}=${content}`)
  }

  apply(lines: string): void {
    this.seen.push(lines)
  }
}

const change = (name: string, text: string): TableChange => [name, Buffer.from(text)]
const snapshot = { ...NO_SNAPSHOT, index: 7, tables: encodeChanges([change('t', '1'), change('users', '1')]) }

describe('the tables of a member', () => {
  it('are restored up to the last applied entry, without older versions of whole tables', () => {
    const changes = [
      change(CHANGE_LINES, 'a'),
      change('users', '2'),
      change(CHANGE_LINES, 'b'),
      change('users', '3'),
    ]
    const entries = changes.map((each, at) => ({
      ...{ index: 8 + at, term: 1, change: undefined },
      data: encodeEntry({ from: 0, end: 0, crc: 0 }, [each]),
    }))
    const tables = new Tables()
    runToEnd(restoreTables(tables, { snapshot, entries, applied: 10 }))
    assert.deepEqual(tables.seen, ['t=1', 'a', 'users=2', 'b'])
  })

  it('are replaced by those of a snapshot in one step', () => {
    const tables = new Tables()
    const steps = loadSnapshotTables(tables, snapshot)
    while (!steps.next().done) assert.deepEqual(tables.seen, [])
    assert.deepEqual(tables.seen, ['t=1', 'users=1'])
  })
})
