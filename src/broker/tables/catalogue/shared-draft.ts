import { MqError } from '../../../base/errors.ts'
import { type Commit, type KeyRead, writeOf } from '../../../protocol/catalogue/commit.ts'
import { DISPUTES, disputeKey } from '../../../protocol/catalogue/disputes.ts'
import type { Entry, EntryKind, EntryWrite } from '../../../protocol/catalogue/entry.ts'
import { type EntryLog, valueIn } from '../../../protocol/catalogue/entry-log.ts'
import type { CatalogueDraft } from './section.ts'

/** An edit of the local catalogue copy. It records the reads and writes for the keeper group to check and commit. */
export class SharedDraft implements CatalogueDraft {
  readonly #log: EntryLog
  readonly #ownVersion: ((kind: string, key: string) => unknown) | undefined
  readonly #reads = new Map<string, KeyRead>()
  readonly #writes = new Map<string, EntryWrite>()

  /** @param ownVersion returns the value of a disputed key at this broker, so that an edit can delete it */
  constructor(log: EntryLog, ownVersion?: (kind: string, key: string) => unknown) {
    this.#log = log
    this.#ownVersion = ownVersion
  }

  get commit(): Commit {
    const isNew = ({ key, kind, text }: EntryWrite): boolean =>
      // Write a deletion even if the entry is gone: it also removes what brokers have created on their own since.
      text === undefined || text !== this.#log.entry(kind, key)?.text
    const writes = [...this.#writes.values()].filter(isNew)
    return { position: this.#log.position, reads: [...this.#reads.values()], writes }
  }

  get<Value>(kind: EntryKind<Value>, key: string): Value | undefined {
    const written = this.#writes.get(disputeKey(kind.name, key))
    if (written) return valueIn(kind, written)
    return (
      valueIn(kind, this.#read(kind.name, key)) ?? (this.#ownVersion?.(kind.name, key) as Value | undefined)
    )
  }

  revisionOf({ name }: EntryKind<unknown>, key: string): number {
    return this.#read(name, key)?.revision ?? 0
  }

  /** @throws MqError refused while the key is disputed */
  set<Value>(kind: EntryKind<Value>, key: string, value: Value): void {
    const dispute = this.get(DISPUTES, disputeKey(kind.name, key))
    if (dispute)
      throw new MqError(
        'refused',
        `${kind.name} ${key} differs at ${dispute.groups.join(', ')}. Choose a version with ternmq cluster resolve`,
      )
    // Record a read, because an unchanged value is not written but must still be there at the commit.
    this.#read(kind.name, key)
    this.#write(writeOf(kind, key, value))
  }

  delete(kind: EntryKind<unknown>, key: string): void {
    const disputed = disputeKey(kind.name, key)
    if (this.get(DISPUTES, disputed)) this.#write(writeOf(DISPUTES, disputed, undefined))
    this.#write(writeOf(kind, key, undefined))
  }

  #read(kind: string, key: string): Entry | undefined {
    const entry = this.#log.entry(kind, key)
    this.#reads.set(disputeKey(kind, key), { kind, key, revision: entry?.revision ?? 0 })
    return entry
  }

  #write(write: EntryWrite): void {
    this.#writes.set(disputeKey(write.kind, write.key), write)
  }
}
