import type { Changing } from '../../../../broker/admin/definitions.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { CHANGED_GROUPS, JOINED_GROUPS } from '../../../../protocol/model/change-scope.ts'

/** Tells a tool to which groups of a catalogue its change applies. */
export function changeResponse({ definitions }: Broker, changing: Changing): Response | Promise<Response> {
  if (!changing) return {}
  return changing.then((changed) => {
    const joined = definitions.shared?.view.groupNames()
    if (!changed || !joined) return {}
    return { extFields: { [CHANGED_GROUPS]: changed.join(';'), [JOINED_GROUPS]: joined.join(';') } }
  })
}
