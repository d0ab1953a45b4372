import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import {
  onCluster,
  oneOrAll,
  onGroup,
  onTopic,
  type Right,
  unlessVisibleOnly,
} from '../../../../auth/requests/rights.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

const ALL_ACTIONS = ['Get', 'Pub', 'Sub', 'Create', 'Update', 'Delete'] as const

/** Requires any one permission on the named topic or group, so that a send-only user may ask too. */
const anyRightOnSubject: Right = (request) =>
  onTopic('topic', ...ALL_ACTIONS)(request) ??
  oneOrAll('group', onGroup('group', ...ALL_ACTIONS), unlessVisibleOnly(onCluster('Get')))(request)

export const protocolRequests = {
  TERN_GET_PROTOCOLS: asQuery(anyRightOnSubject, { atMember: 'own' }),
} satisfies RequestDeclarations

/** Handles TERN_GET_PROTOCOLS, from which tools learn which protocols' naming rules apply. */
export function protocolHandlers(served: () => readonly string[]): HandlersByCode {
  return { [RequestCode.TERN_GET_PROTOCOLS]: () => ({ extFields: { protocols: served().join(',') } }) }
}
