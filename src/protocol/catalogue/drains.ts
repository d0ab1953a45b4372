import type { EntryKind } from './entry.ts'

/** By broker name: the draining or removed groups whose queues are no longer writable in the routes. */
export const CLOSED_GROUPS: EntryKind<object> = { name: 'closed', read: () => ({}) }

/** The queues that take over the sends of a topic from a draining group. */
export type SubstituteQueues = {
  readonly from: string
  readonly topic: string
  readonly to: string
  /** Whether the drain has created these substitute queues. `isOpen` is whether it has made them writable. */
  readonly isNew: boolean
  readonly isOpen: boolean
}

/** The replacement queues of drains, by `from` and `topic` with a space between them. */
export const SUBSTITUTES: EntryKind<SubstituteQueues> = {
  name: 'substitute',
  read: (fields) => ({
    from: fields.text('from'),
    topic: fields.text('topic'),
    to: fields.text('to'),
    isNew: fields.flag('isNew'),
    isOpen: fields.flag('isOpen'),
  }),
}
