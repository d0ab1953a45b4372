import type { Broker } from '../../../../broker/broker.ts'
import { amqpModel } from '../../model/amqp-model.ts'
import type { VhostLocation } from '../../model/types/vhost-reports.ts'
import type { VhostOperations } from './admin-request.ts'
import { nameOf, queueTypeOf, readShortString } from './vhost-fields.ts'
import { requestedPage } from './vhost-page.ts'

export const vhostOperations: VhostOperations<
  'TERN_LIST_VHOSTS' | 'TERN_LOCATE_VHOST' | 'TERN_CREATE_VHOST' | 'TERN_DELETE_VHOST'
> = {
  TERN_LIST_VHOSTS: (request, { broker, isAdministrator, login }) =>
    requestedPage(broker, request, {
      items: [...vhostsWithGroups(broker, request.optionalText('ofAllGroups') === 'true')],
      nameOf: ([name]) => name,
      isVisible: ([name]) =>
        name >= (request.optionalText('from') ?? '') && (isAdministrator || login.mayEnter(name)),
      rowOf: ([name, group]) => rowOf(broker, name, group),
    }),

  TERN_LOCATE_VHOST: (request, adminRequest): VhostLocation => ({
    ownGroup: adminRequest.broker.catalogue.isJoined ? adminRequest.broker.catalogue.group : undefined,
    elsewhere: adminRequest.otherGroupOf(request.text('vhost')),
  }),

  async TERN_CREATE_VHOST(request, adminRequest) {
    adminRequest.requireAdministrator('change')
    adminRequest.requirePort()
    const defaultQueueType = queueTypeOf(request, 'queueType')
    const settings = {
      ...(request.optionalText('description') !== undefined && {
        description: readShortString(request, 'description'),
      }),
      ...(defaultQueueType && { defaultQueueType }),
    }
    const [name, group] = [nameOf(request, 'vhost'), request.optionalText('group')]
    return { isNew: await adminRequest.amqp.vhostDirectory.put(name, () => settings, group) }
  },

  async TERN_DELETE_VHOST(request, adminRequest) {
    adminRequest.requireAdministrator('change')
    adminRequest.requirePort()
    const [{ catalogue }, { vhostDirectory }, name] = [
      adminRequest.broker,
      adminRequest.amqp,
      nameOf(request, 'vhost'),
    ]
    const group = vhostDirectory.otherGroupOf(name) ?? catalogue.group
    // Delete only at the requested group, because another group can have a virtual host of the same name.
    const isMeant = group === (request.optionalText('group') ?? group)
    return { isMissing: !(isMeant && (await vhostDirectory.delete(name))) }
  },
}

function* vhostsWithGroups(broker: Broker, ofAllGroups: boolean): Iterable<[name: string, group: string]> {
  const { catalogue } = broker
  const { vhostDirectory, vhosts } = broker.feature(amqpModel)
  for (const { name } of vhosts.all()) yield [name, catalogue.group]
  if (ofAllGroups)
    for (const [group, names] of vhostDirectory.namesByOtherGroup())
      for (const name of names) yield [name, group]
}

function rowOf(broker: Broker, name: string, group: string): object {
  const { catalogue } = broker
  const { vhostDirectory, vhosts } = broker.feature(amqpModel)
  const host = group === catalogue.group ? vhosts.find(name) : undefined
  const settings = vhostDirectory.settingsOf(name)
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
