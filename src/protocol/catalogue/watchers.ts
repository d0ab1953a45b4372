import type { Kind } from './entry.ts'

/** A process that follows some kinds without being a group. It is recorded, so that the next keeper waits for it too. */
export type WatcherEntry = { readonly address: string; readonly kinds: readonly string[] }

/** By the watcher's name. */
export const WATCHERS: Kind<WatcherEntry> = {
  name: 'watcher',
  read: (fields) => ({ address: fields.text('address'), kinds: fields.texts('kinds') }),
}
