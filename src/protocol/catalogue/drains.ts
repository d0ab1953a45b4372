import type { Kind } from './entry.ts'

/** By broker name: the draining or removed groups whose queues are no longer writable in the routes. */
export const CLOSED_GROUPS: Kind<object> = { name: 'closed', read: () => ({}) }

/** The queues that take over the sends of a topic from a draining group. */
export type Substitute = {
  readonly from: string
  readonly topic: string
  readonly to: string
  /** Whether the drain has added the queues, and whether it has made them writable. */
  readonly isNew: boolean
  readonly isOpen: boolean
}

/** By `from` and `topic`, with a space between them. */
export const SUBSTITUTES: Kind<Substitute> = {
  name: 'substitute',
  read: (fields) => ({
    from: fields.text('from'),
    topic: fields.text('topic'),
    to: fields.text('to'),
    isNew: fields.flag('isNew'),
    isOpen: fields.flag('isOpen'),
  }),
}
