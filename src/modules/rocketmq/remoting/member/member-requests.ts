import { asRecovery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import type { MemberChanges } from '../../../../cluster/cluster.ts'
import { decodeRecoverGroupRequest } from '../../../../protocol/body/recover-group-request.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

export const memberRequests = {
  TERN_TRANSFER_LEADER: asRecovery(onCluster('Update')),
  TERN_REMOVE_MEMBER: asRecovery(onCluster('Update')),
  TERN_RECOVER_GROUP: asRecovery(onCluster('Update'), { atMember: 'own' }),
} satisfies RequestDeclarations

/** @param check throws if a request's sender may not change the Raft group */
export function memberHandlers(changes: MemberChanges, check: (request: Request) => void): HandlersByCode {
  return {
    [RequestCode.TERN_TRANSFER_LEADER]: (request) => {
      check(request)
      changes.transfer(request.text('name'))
      return {}
    },
    [RequestCode.TERN_RECOVER_GROUP]: (request) => {
      check(request)
      changes.recover(decodeRecoverGroupRequest(request.body))
      return {}
    },
    [RequestCode.TERN_REBUILD_SLAVE]: (request) => {
      check(request)
      return { body: Buffer.from(JSON.stringify({ isDone: true, notes: changes.rebuild() })) }
    },
    [RequestCode.TERN_REMOVE_MEMBER]: (request) => {
      check(request)
      changes.remove(request.text('name'))
      return {}
    },
  }
}
