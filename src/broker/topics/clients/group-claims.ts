import { MqError } from '../../../base/errors.ts'
import type { SubscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { ClientRegistry } from './client-registry.ts'

/** Which retention limits what a consumer group reads: that of the `log`, or that of its `topic`. */
type GroupScope = 'log' | 'topic'

/** A protocol that coordinates its consumer groups itself. Its members cannot share a group with other consumers. */
export interface GroupProtocol {
  /** The protocol's name in error messages. */
  readonly protocol: string
  readonly scope: GroupScope
  hasMembers(group: string): boolean
  /** Whether the protocol's clients have joined a group or committed offsets for it. */
  hasEntry(group: string): boolean
  /** Registers a group with this protocol, so that `hasEntry` is true. Called when it gets offsets for this `scope`. */
  adopt(group: string): void
}

/** Decides which protocol may use a consumer group. A `GroupProtocol` owns a group while it has members there. */
export class GroupClaims {
  readonly #groups: SubscriptionGroupTable
  readonly #clients: ClientRegistry
  readonly #protocols: GroupProtocol[] = []

  constructor(groups: SubscriptionGroupTable, clients: ClientRegistry) {
    this.#groups = groups
    this.#clients = clients
  }

  add(holder: GroupProtocol): void {
    this.#protocols.push(holder)
  }

  /**
   * Returns the settings of a group for a consumer that pulls or pops. Creates the group if that is allowed.
   * @throws as `admit` and `SubscriptionGroupTable.getOrCreate`
   */
  claim(group: string): SubscriptionGroupConfig {
    this.admit(group)
    return this.#groups.getOrCreate(group)
  }

  /**
   * Checks that a pull or pop consumer may use a group, without creating the group.
   * @throws MqError noPermission if another protocol has members in the group
   */
  admit(group: string): void {
    const holder = this.owningProtocolOf(group)
    if (holder)
      throw new MqError(
        'noPermission',
        `group ${group} has ${holder.protocol} members, so RocketMQ clients cannot consume or commit for it. Stop these members first, or use another group`,
      )
  }

  /**
   * Refuses an admin's change while another protocol has members, which would overwrite it with their own positions.
   * @param change the action for the error message, such as `reset the offsets of`
   * @throws MqError invalidParameter
   */
  refuseChange(group: string, change: string): void {
    const holder = this.owningProtocolOf(group)
    if (holder)
      throw new MqError(
        'invalidParameter',
        `cannot ${change} group ${group} while it has ${holder.protocol} members. Stop them, or pause them with ternmq group create '${group}' --enable false`,
      )
  }

  /** Returns the protocol that has members in a group, if any. Each pull and pop calls this. */
  owningProtocolOf(group: string): GroupProtocol | undefined {
    for (const holder of this.#protocols) if (holder.hasMembers(group)) return holder
    return undefined
  }

  /** Returns a group's retention scope. Undefined if no consumer is connected and no protocol knows the group. */
  scopeOf(group: string): GroupScope | undefined {
    if (this.#clients.consumerGroup(group)?.isManaged === false) return 'log'
    return this.#protocols.find((holder) => holder.hasEntry(group))?.scope
  }

  /** Called when an admin gives a group offsets that are meant for consumers with this scope. */
  assignScope(group: string, scope: GroupScope): void {
    this.#protocols.find((holder) => holder.scope === scope)?.adopt(group)
  }
}
