import { readInteger } from '../json/json-fields.ts'
import { CLUSTER } from './cluster.ts'
import { DISPUTES, disputeKey } from './disputes.ts'
import type { Kind } from './entry.ts'
import type { EntryLog } from './entry-log.ts'

export const DEFAULT_HOST = '/'

export const QUEUE_TYPES = ['classic', 'quorum', 'stream'] as const

export type HostSettings = {
  readonly description: string
  readonly tags: readonly string[]
  readonly defaultQueueType: (typeof QUEUE_TYPES)[number]
  /** `max-connections` and `max-queues`. Negative or absent: no limit. */
  readonly limits: Readonly<Record<string, number>>
  /** Whether it cannot be deleted. All flags need `QUEUE_RULES`, and are stored only if they are true. */
  readonly isProtected?: boolean
  /** Has no effect. Tools that have set it expect to read it. */
  readonly isTraced?: boolean
  /** Whether quorum queues have no default delivery limit, as in RabbitMQ 3. */
  readonly lacksDeliveryLimit?: boolean
}

export const HOST_FLAGS = ['isProtected', 'isTraced', 'lacksDeliveryLimit'] as const

/** A virtual host. Its queues, exchanges, bindings and policies stay with its group. */
export type HostEntry = {
  /** Changes only with a deletion. */
  readonly id: string
  readonly group: string
  /** Undefined if `/` is deleted. Its entry stays, because it also places the sessions. */
  readonly settings?: HostSettings | undefined
  /** Its exchanges, bindings and policies at its last move, as JSON. */
  readonly carried?: string | undefined
}

/** By name. */
export const HOSTS: Kind<HostEntry> = {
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
          HOST_FLAGS.filter((name) => settings.flag(name, false)).map((name) => [name, true]),
        ),
      },
      carried: fields.optionalText('carried'),
    }
  },
}

/** Where the clients of a host go, unless their own group disputes it. `/` is at the keeper until its first use records it. */
export function groupOfHost(copy: Pick<EntryLog, 'get'>, name: string): string | undefined {
  return (
    copy.get(HOSTS, name)?.group ??
    copy.get(DISPUTES, disputeKey(HOSTS.name, name))?.groups[0] ??
    (name === DEFAULT_HOST ? copy.get(CLUSTER, '')?.keeper : undefined)
  )
}

export const DEFAULT_HOST_DISPUTE = disputeKey(HOSTS.name, DEFAULT_HOST)
