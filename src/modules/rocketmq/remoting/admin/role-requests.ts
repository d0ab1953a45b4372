import { asRecovery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { RoleChanges } from '../../../../broker/topics/replication/role-changes.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { roleCheck } from '../../../contract/admin-handlers.ts'

export const roleRequests = {
  TERN_PROMOTE_SLAVE: asRecovery(onCluster('Update')),
  TERN_HAND_OVER: asRecovery(onCluster('Update')),
  TERN_LEAVE_MASTER: asRecovery(onCluster('Update')),
  TERN_REBUILD_SLAVE: asRecovery(onCluster('Update'), { atMember: 'own' }),
  TERN_SET_REPLICAS: asRecovery(onCluster('Update')),
} satisfies RequestDeclarations

/**
 * Handles requests that change a broker's role in its broker group.
 * @param mayChange whether the sender of a request may do so
 */
export function roleHandlers(roles: RoleChanges, mayChange: (request: Request) => boolean): HandlersByCode {
  const check = roleCheck(mayChange)
  return {
    [RequestCode.TERN_PROMOTE_SLAVE]: async (request) => {
      check(request)
      const progress = await roles.promote(request.boolean('isForced'))
      return { body: Buffer.from(JSON.stringify(progress)) }
    },
    [RequestCode.TERN_HAND_OVER]: (request) => {
      // A connected slave needs no check: it has already proved that it belongs to the cluster.
      if (!roles.hasSlaveAt(remoteOf(request.peer).ip)) check(request)
      roles.handOver(request.text('slaveAddress'))
      return {}
    },
    [RequestCode.TERN_LEAVE_MASTER]: (request) => {
      const master = request.text('master')
      if (!roles.isMember(request.text('proof'), master)) check(request)
      const address = request.optionalText('successor')
      // Older TernMQ versions do not name the broker that becomes the next master.
      const successor = address === undefined ? undefined : { address, logEnd: request.integer('logEnd') }
      return { extFields: { logEnd: String(roles.leaveMaster(master, successor)) } }
    },
    [RequestCode.TERN_SET_REPLICAS]: (request) => {
      check(request)
      roles.setReplicas(request.integer('count'))
      return {}
    },
    [RequestCode.TERN_REBUILD_SLAVE]: async (request) => {
      check(request)
      // Older versions do not send `isForced`.
      const isForced = request.optionalText('isForced') === 'true'
      return { body: Buffer.from(JSON.stringify(await roles.rebuild(isForced))) }
    },
  }
}
