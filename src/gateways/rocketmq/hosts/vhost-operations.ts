import { nameOf, queueTypeOf, shortOf } from './host-fields.ts'
import { hostPage } from './host-page.ts'
import type { HostOperations, Visit } from './visit.ts'

export const vhostOperations: HostOperations<'TERN_LIST_VHOSTS' | 'TERN_CREATE_VHOST' | 'TERN_DELETE_VHOST'> =
  {
    TERN_LIST_VHOSTS: (request, { broker, isAdministrator, login }) =>
      hostPage(broker, request, {
        items: broker.hosts.all(),
        nameOf: ({ name }) => name,
        isVisible: ({ name }) => isAdministrator || login.mayEnter(name),
        rowOf: ({ bindings, connections, exchanges, name, queues, settings }) => ({
          vhost: name,
          queues: queues.count,
          exchanges: exchanges.count,
          bindings: bindings.count,
          connections: connections.size,
          queueType: settings.defaultQueueType,
          description: settings.description,
          limits: settings.limits,
        }),
      }),

    TERN_CREATE_VHOST(request, visit) {
      requireAdministrator(visit)
      visit.requirePort()
      const defaultQueueType = queueTypeOf(request, 'queueType')
      const settings = {
        ...(request.optionalText('description') !== undefined && {
          description: shortOf(request, 'description'),
        }),
        ...(defaultQueueType && { defaultQueueType }),
      }
      return { isNew: visit.broker.hosts.put(nameOf(request, 'vhost'), settings) }
    },

    async TERN_DELETE_VHOST(request, visit) {
      requireAdministrator(visit)
      visit.requirePort()
      return { isMissing: !(await visit.broker.hostDirectory.delete(nameOf(request, 'vhost'))) }
    },
  }

function requireAdministrator({ isAdministrator, login }: Visit): void {
  if (!isAdministrator)
    throw login.caller.deny(`user '${login.name}' needs the tag administrator to change virtual hosts`)
}
