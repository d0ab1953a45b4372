import { MqError } from '../../../../base/errors.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { type DefinitionEntry, ENTRY_KINDS } from '../../model/types/definition-entry.ts'
import type { VhostOperations } from './admin-request.ts'
import { readEnumField, readShortString, tableOf } from './vhost-fields.ts'
import { requestedPage } from './vhost-page.ts'

export const definitionOperations: VhostOperations<`TERN_${'LIST_DEFINITIONS' | `${'PUT' | 'DELETE'}_DEFINITION`}`> =
  {
    async TERN_LIST_DEFINITIONS(request, adminRequest) {
      const { amqp, broker } = adminRequest
      const page = await requestedPage(broker, request, {
        items: (await adminRequest.definitions()).all(),
        nameOf: ({ fields, kind, name, vhost }) => `${vhost}\0${kind}\0${name || JSON.stringify(fields)}`,
        isVisible: () => true,
        rowOf: (entry) => entry,
      })
      const groups = [...amqp.vhostDirectory.namesByOtherGroup()].map(([group, [vhost]]) => ({
        group,
        vhost,
      }))
      return { ...page, brokerName: broker.settings.brokerName, groups }
    },

    async TERN_PUT_DEFINITION(request, adminRequest) {
      const definitions = await adminRequest.definitions()
      adminRequest.requirePort()
      await definitions.put(entryOf(request))
      return {}
    },

    async TERN_DELETE_DEFINITION(request, adminRequest) {
      await (await adminRequest.definitions()).delete(entryOf(request))
      return {}
    },
  }

function entryOf(request: Request): DefinitionEntry {
  const kind = readEnumField(request, 'kind', ENTRY_KINDS)
  if (!kind) throw new MqError('invalidParameter', 'kind is missing')
  return {
    kind,
    vhost: readShortString(request, 'vhost'),
    name: readShortString(request, 'name'),
    fields: tableOf(request, 'fields'),
  }
}
