import type { EntryKind } from '../../../protocol/catalogue/entry.ts'

/** Connects one kind of catalogue entries with the broker tables that they are applied to. */
export interface CatalogueSection<Value> extends JoinRules<Value> {
  readonly kind: EntryKind<Value>
  /** The keys for which this broker's tables have a value. */
  keys(): Iterable<string>
  /** Whether the tables hold only a new store's defaults. Called only with an empty log. Default: they have no key. */
  isBlank?(): boolean
  /** Returns the value that this broker's tables have for a key. */
  local(key: string): Value | undefined
  /**
   * Makes the tables match an entry. A call can be repeated, and earlier values can be skipped. It must not refuse a
   * value, because the edit has checked it. After an error, it is called again.
   * @param value undefined after a recorded deletion. There is no call for a key that the catalogue lacks
   */
  apply(key: string, value: Value | undefined): Promise<void> | void
  /** Applies several keys in bulk, before the other entries of their page. `apply` is still called for each. */
  applyTogether?(keys: readonly string[]): Promise<void>
  /** Syncs what `apply` has changed outside the metadata journal. Called after each series of `apply` calls. */
  sync?(): Promise<void> | void
}

/** How the existing values of a broker group that joins a catalogue are compared with its entries. */
interface JoinRules<Value> {
  /** Returns the fields that must be equal at all broker groups. Default: all. */
  compared?(value: Value): object
  /** The tables' keys and values including defaults. Joining does not import defaults, but must not overwrite them. */
  readonly withDefaults?: { keys(): Iterable<string>; local(key: string): Value | undefined }
  /** Set for items that need not exist at every broker group. Otherwise a joining group that lacks one conflicts. */
  readonly placement?: {
    /** Whether an entry places the item at this broker group. */
    isHere(value: Value): boolean
    /**
     * Adds this broker group's value to an entry, or creates the entry.
     * @param prevails whether the compared fields of `local` replace the recorded ones
     */
    merge(recorded: Value | undefined, local: Value, prevails: boolean): Value
  }
  /** Why this broker group cannot give up its own value of a key that conflicts with the catalogue, if it cannot. */
  obstacle?(key: string): string | undefined
  /** Called before the broker group leaves its catalogue. The tables must work without it afterwards. */
  forget?(): Promise<void> | void
}

/** The catalogue during an edit. Reads see the earlier writes of that edit. */
export interface CatalogueDraft {
  get<Value>(kind: EntryKind<Value>, key: string): Value | undefined
  /** The revision of an entry or its tombstone before this edit. 0 if there is none, or no catalogue. */
  revisionOf(kind: EntryKind<unknown>, key: string): number
  set<Value>(kind: EntryKind<Value>, key: string, value: Value): void
  delete(kind: EntryKind<unknown>, key: string): void
}

/**
 * Makes a catalogue change on a draft. It must have no side effects, as it reruns on a conflict. An error writes
 * nothing.
 */
export type CatalogueEdit<Result> = (draft: CatalogueDraft) => Result

/**
 * Which brokers must have applied a change before it returns. The change stays recorded in any case.
 * - `all`: each broker that may be running. Otherwise it fails, and names them
 * - `live`: those that respond in time
 * - `here`: this broker
 */
export type ApplyScope = 'all' | 'live' | 'here'
