import { asQuery, type Declarations } from '../../../auth/requests/declaration.ts'
import type { HandlerFamily } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'

export const protocolRequests = {
  // any user: one who may only send needs it to choose the queue for a key
  TERN_GET_PROTOCOLS: asQuery(() => [], { atMember: 'own' }),
} satisfies Declarations

/** Lets the tools find out which dialects apply. */
export function protocolHandlers(served: () => readonly string[]): HandlerFamily {
  return { [RequestCode.TERN_GET_PROTOCOLS]: () => ({ extFields: { protocols: served().join(',') } }) }
}
