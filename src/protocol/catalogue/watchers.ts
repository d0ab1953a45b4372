import type { EntryKind } from './entry.ts'

/** A process, other than a broker, that follows some catalogue entry kinds. Stored so a new keeper waits for it too. */
export type WatcherEntry = { readonly address: string; readonly kinds: readonly string[] }

/** The processes that watch the catalogue, by name. */
export const WATCHERS: EntryKind<WatcherEntry> = {
  name: 'watcher',
  read: (fields) => ({ address: fields.text('address'), kinds: fields.texts('kinds') }),
}
