import type { VhostLogin } from '../../../../../access/vhost-login.ts'
import {
  NO_GRANTS,
  readPermission,
  readTopicPermission,
  type VhostGrants,
} from '../../../../../auth/vhost-grants.ts'
import type { FastJsonObject } from '../../../../../protocol/json/fastjson.ts'
import { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import { type AmqpModel, amqpModel } from '../../../model/amqp-model.ts'
import { amountsOf } from '../../../model/queue-census.ts'
import { type Actor, OPERATOR } from '../../../model/types/clients.ts'
import type { DefinitionEntry, EntryKind } from '../../../model/types/definition-entry.ts'
import type { Binding } from '../../../model/types/definitions.ts'
import type { Table } from '../../../model/types/table.ts'
import type { VirtualHost } from '../../../model/virtual-host.ts'
import { tagsOf } from '../items/json-input.ts'
import type { ManagementTarget } from '../items/target.ts'
import {
  bindingJson,
  exchangeJson,
  policyJson,
  queueJson,
  readBinding,
  readExchange,
  readPolicy,
  readQueue,
  readVhostSettings,
} from '../items/topology-json.ts'
import { UserEditor } from '../items/user-editor.ts'
import { isBuiltIn, limitsAt } from './sections.ts'

type Target = Omit<ManagementTarget, 'ignored'>

/** Lists, stores and deletes definitions one by one, for `ternmq export` and `apply`. */
export class DefinitionEntries {
  readonly #target: Target
  readonly #amqp: AmqpModel
  readonly #actor: Actor
  readonly #users: UserEditor

  constructor(target: Target, administrator: VhostLogin, actor: Actor) {
    this.#target = target
    this.#amqp = target.broker.feature(amqpModel)
    this.#actor = actor
    this.#users = new UserEditor(target, administrator)
  }

  /** Lists the entries of this group's virtual hosts, and the tags of all users. */
  *all(): Iterable<DefinitionEntry> {
    const { vhosts } = this.#amqp
    for (const host of vhosts.all()) yield* entriesOf(host)
    for (const { grants = NO_GRANTS, username } of this.#target.accounts.tables.users.list())
      yield* entriesOfUser(username, grants).filter(
        ({ kind, vhost }) => kind === 'tags' || vhosts.find(vhost),
      )
  }

  async put({ fields: given, kind, name, vhost }: DefinitionEntry): Promise<void> {
    const fields = new JsonFields(given as FastJsonObject, kind)
    const { vhostDirectory, vhosts } = this.#amqp
    const users = this.#users
    const puts: Record<EntryKind, () => unknown> = {
      vhost: () => {
        const lacksDeliveryLimit = !fields.flag('default_delivery_limit', true)
        const settings = {
          ...readVhostSettings(fields),
          limits: limitsAt(fields, 'limits'),
          lacksDeliveryLimit,
        }
        return vhostDirectory.put(vhost, () => settings)
      },
      policy: () => vhosts.get(vhost).policies.put(readPolicy(name, fields)),
      'operator policy': () => vhosts.get(vhost).operatorPolicies.put(readPolicy(name, fields)),
      exchange: () => vhosts.get(vhost).exchanges.declare(readExchange(name, fields, true)),
      queue: () => vhosts.get(vhost).queues.declare(readQueue(name, fields, true), this.#actor),
      binding: async () => {
        await vhosts.get(vhost).bindings.prepare(bindingOf(fields))
        vhosts.get(vhost).bindings.add(bindingOf(fields), this.#actor)
      },
      'topic permission': () => users.setTopicPermission(name, readTopicPermission(vhost, fields)),
      permission: () => users.setPermission(name, readPermission(vhost, fields)),
      tags: () => users.setTags(name, tagsOf(fields)),
    }
    await this.#commitAfter(puts[kind]())
  }

  /** Does nothing if the entry is missing: it may have gone with its user, or with its last binding. */
  async delete({ fields, kind, name, vhost }: DefinitionEntry): Promise<void> {
    const { vhostDirectory, vhosts } = this.#amqp
    const [host, users] = [vhosts.find(vhost), this.#users.find(name) && this.#users]
    const isKept = (each: Table): boolean => each.vhost !== vhost || each.exchange !== fields.exchange
    const revoke = (list: 'permissions' | 'topicPermissions'): void =>
      users?.change(name, (grants) => ({ [list]: grants[list].filter(isKept) }))
    const deletions: Record<EntryKind, () => unknown> = {
      vhost: () => vhostDirectory.delete(vhost),
      policy: () => host?.policies.delete(name),
      'operator policy': () => host?.operatorPolicies.delete(name),
      exchange: () => host?.exchanges.delete(name, { ifUnused: false }),
      queue: () => host?.queues.delete(name, OPERATOR, { ifEmpty: false, ifUnused: false }),
      binding: () =>
        host?.bindings.remove(bindingOf(new JsonFields(fields as FastJsonObject, kind)), OPERATOR),
      'topic permission': () => revoke('topicPermissions'),
      permission: () => revoke('permissions'),
      tags: () => users?.setTags(name, []),
    }
    await this.#commitAfter(deletions[kind]())
  }

  /** A change of a user must be committed in the same turn. */
  #commitAfter(change: unknown): Promise<unknown> {
    return Promise.all([change, this.#users.commit()])
  }
}

/** Leaves out what is not durable, what belongs to a connection, and what the broker has named. */
function* entriesOf(host: VirtualHost): Iterable<DefinitionEntry> {
  const { bindings, exchanges, name: vhost, queues, settings } = host
  const entry = (kind: EntryKind, name: string, fields: Table): DefinitionEntry => ({
    kind,
    vhost,
    name,
    fields,
  })
  const listed = { queue: new Set<string>(), exchange: new Set<string>() }
  yield entry('vhost', '', {
    description: settings.description,
    tags: settings.tags,
    default_queue_type: settings.defaultQueueType,
    default_delivery_limit: !settings.lacksDeliveryLimit,
    protected_from_deletion: settings.isProtected === true,
    limits: settings.limits,
  })
  for (const policy of host.policies.all()) yield entry('policy', policy.name, policyJson(policy))
  for (const policy of host.operatorPolicies.all())
    yield entry('operator policy', policy.name, policyJson(policy))
  for (const exchange of exchanges.all()) {
    if (!exchange.isDurable) continue
    listed.exchange.add(exchange.name)
    if (!isBuiltIn(exchange.name)) yield entry('exchange', exchange.name, exchangeJson(exchange))
  }
  for (const queue of queues.all()) {
    const definition = queues.definitionOf(queue)
    if (!definition.isDurable || queues.ownerOf(queue) || isBuiltIn(queue.name)) continue
    listed.queue.add(queue.name)
    const { ready, unacked } = amountsOf(queues.statusOf(queue))
    const hasPrivateTopic = queues.privateTopicOf(queue) !== undefined
    yield { ...entry('queue', queue.name, queueJson(definition)), messages: ready + unacked, hasPrivateTopic }
  }
  for (const binding of bindings.all())
    if (listed.exchange.has(binding.source) && listed[binding.kind].has(binding.destination))
      yield entry('binding', '', bindingJson(binding))
}

function entriesOfUser(
  name: string,
  { permissions, tags, topicPermissions }: VhostGrants,
): DefinitionEntry[] {
  return [
    ...(tags.length > 0 ? [{ kind: 'tags', vhost: '', name, fields: { tags } } as const] : []),
    ...permissions.map(({ vhost, ...fields }) => ({ kind: 'permission', vhost, name, fields }) as const),
    ...topicPermissions.map(
      ({ vhost, ...fields }) => ({ kind: 'topic permission', vhost, name, fields }) as const,
    ),
  ]
}

function bindingOf(fields: JsonFields): Binding {
  const kind = fields.word('destination_type', ['queue', 'exchange'])
  return readBinding({ source: fields.text('source'), kind, destination: fields.text('destination') }, fields)
}
