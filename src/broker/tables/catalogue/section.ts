import type { Kind } from '../../../protocol/catalogue/entry.ts'

/** Connects one kind of entries with the tables from which a broker serves. */
export interface Section<Value> extends AdoptionRules<Value> {
  readonly kind: Kind<Value>
  /** The keys that have a `local` value. */
  keys(): Iterable<string>
  /** Whether the tables have only what a new store has. Asked only while the log is empty. Default: there are no keys. */
  isBlank?(): boolean
  /** Describes what the tables have now. */
  local(key: string): Value | undefined
  /**
   * Makes the tables match an entry. It can be repeated, and can miss earlier values. It must not refuse a value:
   * the edit has checked it. After an error, it is called again.
   * @param value undefined after a recorded deletion. There is no call for a key that the catalogue lacks
   */
  apply(key: string, value: Value | undefined): Promise<void> | void
  /** Does the work of several keys at less cost, before the other entries of their page. `apply` follows for each. */
  applyTogether?(keys: readonly string[]): Promise<void>
  /** Makes what `apply` has changed outside the metadata journal durable. Called after each run of `apply`. */
  sync?(): Promise<void> | void
}

/** How the values of a group that joins with content are compared with the entries. */
interface AdoptionRules<Value> {
  /** The fields that must be equal at all groups. Default: all. */
  compared?(value: Value): object
  /** Also has the defaults that `local` leaves out. They are not imported, but no other version may overwrite them. */
  readonly withDefaults?: { keys(): Iterable<string>; local(key: string): Value | undefined }
  /** For kinds that need not exist at every group. Otherwise absence is a difference. */
  readonly placement?: {
    /** Whether an entry says that this group has it. */
    isHere(value: Value): boolean
    /**
     * Adds this group's part to an entry, or makes the first entry.
     * @param prevails whether the compared fields of `local` replace the recorded ones
     */
    merge(recorded: Value | undefined, local: Value, prevails: boolean): Value
  }
  /** Why this group cannot give up its version of a disputed key. */
  obstacle?(key: string): string | undefined
  /** Called before the group leaves its catalogue. The tables must work without the copy afterwards. */
  forget?(): Promise<void> | void
}

/** The catalogue during an edit. Reads see the earlier writes of that edit. */
export interface Draft {
  get<Value>(kind: Kind<Value>, key: string): Value | undefined
  /** The revision of the entry or its tombstone before this edit. 0 if there is none, or no catalogue. */
  revisionOf(kind: Kind<unknown>, key: string): number
  set<Value>(kind: Kind<Value>, key: string, value: Value): void
  delete(kind: Kind<unknown>, key: string): void
}

/** Decides a change. It has no other effect, because it runs again if what it has read is outdated. An error writes nothing. */
export type Edit<Result> = (draft: Draft) => Result

/**
 * Who must have applied a change before it returns. The change stays recorded in any case.
 * - `all`: each broker that may be running. Otherwise it fails, and names them
 * - `live`: those that respond in time
 * - `here`: this broker
 */
export type Reach = 'all' | 'live' | 'here'
