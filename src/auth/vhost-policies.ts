// Policies for queues, exchanges and MQTT topics. They come before RabbitMQ's permissions and the rules of devices.
import { subjectOfQueue } from '../protocol/body/alerts.ts'
import { type Action, decidingEntry, type Policies, type TypedEntry } from './policy.ts'
import { isInVhost, isMessagingType } from './resource.ts'

/** For each operation, the actions of which one must be allowed, and the permission that RabbitMQ requires. */
export const VHOST_OPERATIONS = {
  declare: { anyOf: ['Create'], permission: 'configure' },
  delete: { anyOf: ['Delete'], permission: 'configure' },
  /** The destination of a binding. Whoever may create a queue may also fill it from what it may read. */
  bind: { anyOf: ['Pub', 'Create'], permission: 'write' },
  write: { anyOf: ['Pub'], permission: 'write' },
  read: { anyOf: ['Sub'], permission: 'read' },
} as const satisfies Record<string, { anyOf: readonly Action[]; permission: string }>

export type VhostOperation = keyof typeof VHOST_OPERATIONS

export interface VhostResource {
  readonly kind: 'queue' | 'exchange'
  readonly vhost: string
  readonly name: string
}

/** A change creates new `Policies`, so no entry is stale. */
const results = new WeakMap<Policies, boolean>()

/** Whether any entry is about a queue, an exchange or MQTT. Other users then pay no lookup for each message. */
export function hasMessagingEntry(policies: Policies): boolean {
  if (!results.has(policies))
    results.set(
      policies,
      [...policies.values()].flat().some(({ resource }) => isMessagingType(resource.type)),
    )
  return results.get(policies) === true
}

export function entryInVhost(
  policies: Policies,
  anyOf: readonly Action[],
  { kind, name, vhost }: VhostResource,
  ip: string,
): TypedEntry | undefined {
  const type = kind === 'queue' ? 'Queue' : 'Exchange'
  return decidingEntry(
    policies,
    { resource: { type, name: subjectOfQueue({ vhost, queue: name }) }, anyOf },
    ip,
  )
}

/** Whether a policy allows anything in a virtual host. Its user may then connect to that host. */
export function opensVhost(policies: Policies, vhost: string): boolean {
  const prefix = subjectOfQueue({ vhost, queue: '' })
  for (const entries of policies.values())
    for (const { decision, resource } of entries)
      if (
        decision === 'Allow' &&
        isInVhost(resource.type) &&
        (resource.kind === 'any' || resource.name.startsWith(prefix))
      )
        return true
  return false
}

/** Replaces `Vhost:shop` by the patterns for all its queues and exchanges. Other resources stay. */
export function expandVhost(resource: string): string[] {
  const vhost = /^vhost:(.+)$/is.exec(resource)?.[1]
  if (vhost === undefined) return [resource]
  const pattern = `${vhost === '*' ? '' : subjectOfQueue({ vhost, queue: '' })}*`
  return [`Queue:${pattern}`, `Exchange:${pattern}`]
}
