import { readInteger } from '../json/json-fields.ts'
import { CLUSTER } from './cluster.ts'
import { DISPUTES, disputeKey } from './disputes.ts'
import type { EntryKind } from './entry.ts'
import type { EntryLog } from './entry-log.ts'

export const DEFAULT_VHOST = '/'

export const QUEUE_TYPES = ['classic', 'quorum', 'stream'] as const

export type VhostSettings = {
  readonly description: string
  readonly tags: readonly string[]
  readonly defaultQueueType: (typeof QUEUE_TYPES)[number]
  /** `max-connections` and `max-queues`. Negative or absent: no limit. */
  readonly limits: Readonly<Record<string, number>>
  /** Whether the virtual host cannot be deleted. Its flags need the feature `QUEUE_RULES`; false is not stored. */
  readonly isProtected?: boolean
  /** The virtual host's tracing flag. It has no effect, but tools that have set it expect to read it back. */
  readonly isTraced?: boolean
  /** Whether quorum queues have no default delivery limit, as in RabbitMQ 3. */
  readonly lacksDeliveryLimit?: boolean
}

export const VHOST_FLAGS = ['isProtected', 'isTraced', 'lacksDeliveryLimit'] as const

/** A virtual host. Its queues, exchanges, bindings and policies stay with its broker group. */
export type VhostEntry = {
  /** The virtual host's id. It changes only when the virtual host is deleted. */
  readonly id: string
  readonly group: string
  /** The vhost's settings. Undefined if `/` was deleted: its entry stays, as it also says where sessions are kept. */
  readonly settings?: VhostSettings | undefined
  /** The virtual host's exchanges, bindings and policies at its last move to another broker group, as JSON. */
  readonly carried?: string | undefined
}

/** The virtual hosts of the cluster, by name. */
export const VHOSTS: EntryKind<VhostEntry> = {
  name: 'vhost',
  read(fields) {
    const settings = fields.optionalObject('settings')
    return {
      id: fields.text('id'),
      group: fields.text('group'),
      settings: settings && {
        description: settings.text('description'),
        tags: settings.texts('tags'),
        defaultQueueType: settings.word('defaultQueueType', QUEUE_TYPES),
        limits: Object.fromEntries(settings.table('limits', readInteger)),
        ...Object.fromEntries(
          VHOST_FLAGS.filter((name) => settings.flag(name, false)).map((name) => [name, true]),
        ),
      },
      carried: fields.optionalText('carried'),
    }
  },
}

/**
 * Returns the broker group that serves a virtual host; in an unresolved conflict, the first group that claims it. `/`
 * defaults to the keeper group.
 */
export function groupOfVhost(copy: Pick<EntryLog, 'get'>, name: string): string | undefined {
  return (
    copy.get(VHOSTS, name)?.group ??
    copy.get(DISPUTES, disputeKey(VHOSTS.name, name))?.groups[0] ??
    (name === DEFAULT_VHOST ? copy.get(CLUSTER, '')?.keeper : undefined)
  )
}

export const DEFAULT_VHOST_DISPUTE = disputeKey(VHOSTS.name, DEFAULT_VHOST)
