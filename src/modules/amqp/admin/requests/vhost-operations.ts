import type { Broker } from '../../../../broker/broker.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import type { HostPlace } from '../../model/types/host-reports.ts'
import { nameOf, queueTypeOf, shortOf } from './host-fields.ts'
import { hostPage } from './host-page.ts'
import type { HostOperations, Visit } from './visit.ts'

export const vhostOperations: HostOperations<
  'TERN_LIST_VHOSTS' | 'TERN_LOCATE_VHOST' | 'TERN_CREATE_VHOST' | 'TERN_DELETE_VHOST'
> = {
  TERN_LIST_VHOSTS: (request, { broker, isAdministrator, login }) =>
    hostPage(broker, request, {
      items: [...placed(broker, request.optionalText('ofAllGroups') === 'true')],
      nameOf: ([name]) => name,
      isVisible: ([name]) =>
        name >= (request.optionalText('from') ?? '') && (isAdministrator || login.mayEnter(name)),
      rowOf: ([name, group]) => rowOf(broker, name, group),
    }),

  TERN_LOCATE_VHOST: (request, visit): HostPlace => ({
    ownGroup: visit.broker.catalogue.isJoined ? visit.broker.catalogue.group : undefined,
    elsewhere: visit.elsewhere(request.text('vhost')),
  }),

  async TERN_CREATE_VHOST(request, visit) {
    requireAdministrator(visit)
    visit.requirePort()
    const defaultQueueType = queueTypeOf(request, 'queueType')
    const settings = {
      ...(request.optionalText('description') !== undefined && {
        description: shortOf(request, 'description'),
      }),
      ...(defaultQueueType && { defaultQueueType }),
    }
    const [name, group] = [nameOf(request, 'vhost'), request.optionalText('group')]
    return { isNew: await visit.amqp.hostDirectory.put(name, () => settings, group) }
  },

  async TERN_DELETE_VHOST(request, visit) {
    requireAdministrator(visit)
    visit.requirePort()
    const [{ catalogue }, { hostDirectory }, name] = [visit.broker, visit.amqp, nameOf(request, 'vhost')]
    const group = hostDirectory.elsewhere(name) ?? catalogue.group
    // after a dispute, the same command must not delete the host of another group
    const isMeant = group === (request.optionalText('group') ?? group)
    return { isMissing: !(isMeant && (await hostDirectory.delete(name))) }
  },
}

function* placed(broker: Broker, ofAllGroups: boolean): Iterable<[name: string, group: string]> {
  const { catalogue } = broker
  const { hostDirectory, hosts } = broker.feature(amqpModel)
  for (const { name } of hosts.all()) yield [name, catalogue.group]
  if (ofAllGroups)
    for (const [group, names] of hostDirectory.others()) for (const name of names) yield [name, group]
}

function rowOf(broker: Broker, name: string, group: string): object {
  const { catalogue } = broker
  const { hostDirectory, hosts } = broker.feature(amqpModel)
  const host = group === catalogue.group ? hosts.find(name) : undefined
  const settings = hostDirectory.settingsOf(name)
  return {
    vhost: name,
    queues: host?.queues.count,
    exchanges: host?.exchanges.count,
    bindings: host?.bindings.count,
    connections: host?.connections.size,
    queueType: settings?.defaultQueueType,
    description: settings?.description,
    limits: settings?.limits,
    broker: group,
  }
}

function requireAdministrator({ isAdministrator, login }: Visit): void {
  if (!isAdministrator)
    throw login.caller.deny(`user '${login.name}' needs the tag administrator to change virtual hosts`)
}
