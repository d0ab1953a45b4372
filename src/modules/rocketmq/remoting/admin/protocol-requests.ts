import { asQuery, type Declarations } from '../../../../auth/requests/declaration.ts'
import {
  onCluster,
  oneOrAll,
  onGroup,
  onTopic,
  type Right,
  unlessVisibleOnly,
} from '../../../../auth/requests/rights.ts'
import type { HandlerFamily } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

const ANY = ['Get', 'Pub', 'Sub', 'Create', 'Update', 'Delete'] as const

/** Any right to the subject of the command. A user who may only send must be able to choose the queue for a key. */
const toAsk: Right = (request) =>
  onTopic('topic', ...ANY)(request) ??
  oneOrAll('group', onGroup('group', ...ANY), unlessVisibleOnly(onCluster('Get')))(request)

export const protocolRequests = {
  TERN_GET_PROTOCOLS: asQuery(toAsk, { atMember: 'own' }),
} satisfies Declarations

/** Lets the tools find out which dialects apply. */
export function protocolHandlers(served: () => readonly string[]): HandlerFamily {
  return { [RequestCode.TERN_GET_PROTOCOLS]: () => ({ extFields: { protocols: served().join(',') } }) }
}
