import { MqError } from '../../../base/errors.ts'
import type { SubscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { ClientRegistry } from './client-registry.ts'

/** Consumers read what the retention of the `log` leaves, or what that of their `topic` does. */
type GroupScope = 'log' | 'topic'

/** A protocol that coordinates its consumer groups itself. Its members cannot share a group with other consumers. */
export interface GroupHolder {
  /** Its name in error messages. */
  readonly protocol: string
  readonly scope: GroupScope
  hasMembers(group: string): boolean
  /** Whether its clients have joined a group or committed for it. */
  knows(group: string): boolean
  /** Called when a group gets offsets that need `scope`. The holder knows the group afterwards. */
  adopt(group: string): void
}

/** Decides which protocol may use a consumer group. A holder has a group to itself while it has members there. */
export class GroupClaims {
  readonly #groups: SubscriptionGroupTable
  readonly #clients: ClientRegistry
  readonly #holders: GroupHolder[] = []

  constructor(groups: SubscriptionGroupTable, clients: ClientRegistry) {
    this.#groups = groups
    this.#clients = clients
  }

  add(holder: GroupHolder): void {
    this.#holders.push(holder)
  }

  /**
   * Returns the settings of a group for a consumer that pulls or pops. Creates the group if that is allowed.
   * @throws as `admit` and `SubscriptionGroupTable.forUse`
   */
  claim(group: string): SubscriptionGroupConfig {
    this.admit(group)
    return this.#groups.forUse(group)
  }

  /**
   * Like `claim`, for a request that creates no group.
   * @throws MqError noPermission if a holder has members in the group
   */
  admit(group: string): void {
    const holder = this.holderOf(group)
    if (holder)
      throw new MqError(
        'noPermission',
        `group ${group} has ${holder.protocol} members, so RocketMQ clients cannot consume or commit for it. Stop these members first, or use another group`,
      )
  }

  /**
   * For changes by admins. The members of a holder keep their positions themselves, and would overwrite new ones.
   * @param change such as `reset the offsets of`
   * @throws MqError invalidParameter if a holder has members in the group
   */
  refuseChange(group: string, change: string): void {
    const holder = this.holderOf(group)
    if (holder)
      throw new MqError(
        'invalidParameter',
        `cannot ${change} group ${group} while it has ${holder.protocol} members. Stop them, or pause them with ternmq group create '${group}' --enable false`,
      )
  }

  /** Each pull and pop calls this. */
  holderOf(group: string): GroupHolder | undefined {
    for (const holder of this.#holders) if (holder.hasMembers(group)) return holder
    return undefined
  }

  /** Undefined if no consumer is connected and no holder knows the group. */
  scopeOf(group: string): GroupScope | undefined {
    if (this.#clients.consumerGroup(group)?.isManaged === false) return 'log'
    return this.#holders.find((holder) => holder.knows(group))?.scope
  }

  /** Called when an admin gives a group offsets that are meant for consumers with this scope. */
  noteScope(group: string, scope: GroupScope): void {
    this.#holders.find((holder) => holder.scope === scope)?.adopt(group)
  }
}
