import type { PendingChange } from '../../../../broker/admin/definitions.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import { ALL_GROUPS_FIELD, CHANGED_GROUPS_FIELD } from '../../../../protocol/model/change-scope.ts'

/** Builds the response that tells a tool to which broker groups of the catalogue its change applied. */
export function changeResponse(
  { definitions }: Broker,
  changing: PendingChange,
): Response | Promise<Response> {
  if (!changing) return {}
  return changing.then((changed) => {
    const joined = definitions.shared?.view.groupNames()
    if (!changed || !joined) return {}
    return { extFields: { [CHANGED_GROUPS_FIELD]: changed.join(';'), [ALL_GROUPS_FIELD]: joined.join(';') } }
  })
}
