import type { Clock } from '../../../base/host.ts'
import { highestOf } from '../../../base/lists.ts'
import {
  decodeOffsetChange,
  decodeOffsetChanges,
  type OffsetChange,
  offsetChangesJson,
} from '../../../protocol/body/offset-moves.ts'
import { KeyedTable } from '../../tables/metadata/keyed-table.ts'
import type { TableCodec } from '../../tables/metadata/table-codec.ts'

/** Maximum number of recorded offset changes. The oldest are deleted first. */
const CHANGES_MAX = 200

const codec: TableCodec<OffsetChange, number> = {
  encodeLine: (_, change) => JSON.stringify(change),
  decodeLine: (text) => {
    const change = decodeOffsetChange(Buffer.from(text))
    return [change.id, change]
  },
  encodeFile: (entries) => offsetChangesJson(entries.map(([, change]) => change)),
  decodeFile: (fields) => decodeOffsetChanges(fields).map((change) => [change.id, change] as const),
}

/**
 * Offset changes made by admins, with the previous offsets, so that each change can be undone. A
 * change is written to the journal in the same turn, before the response is sent, so that no
 * confirmed change is lost if the broker is killed.
 */
export class OffsetChanges extends KeyedTable<OffsetChange, number> {
  readonly #clock: Clock

  constructor(clock: Clock) {
    super({
      fileName: 'offsetChanges.json',
      about: 'recent offset changes by admins, so that they can be undone',
      journalKind: 'u',
      syncsAtOnce: false,
      isAlwaysStored: true,
      codec,
    })
    this.#clock = clock
    this.onLoaded = () => this.#dropOldest()
  }

  /** Returns the changes, newest first. */
  list(): OffsetChange[] {
    return [...this.all.values()].reverse()
  }

  /** Adds a change. Changes that move no offset are not stored. */
  record(made: Omit<OffsetChange, 'id' | 'timestampMs'>): OffsetChange {
    const id = this.#lastId + 1
    const change = { id, timestampMs: this.#clock.nowMs(), ...made }
    if (made.moves.length === 0) return change
    this.set(id, change)
    this.#dropOldest()
    return change
  }

  get #lastId(): number {
    return highestOf([...this.all.keys()], 0)
  }

  /** Drops the oldest changes. Each replica does so itself, because the journal has no line for a deletion. */
  #dropOldest(): void {
    const lastId = this.#lastId
    for (const id of this.all.keys()) if (id <= lastId - CHANGES_MAX) this.entries.delete(id)
  }
}
