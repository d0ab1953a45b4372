import { asRecovery, type Declarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { RoleChanges } from '../../../../broker/topics/replication/role-changes.ts'
import type { HandlerFamily, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { roleCheck } from '../../../contract/admin-handlers.ts'

export const roleRequests = {
  TERN_PROMOTE_SLAVE: asRecovery(onCluster('Update')),
  TERN_HAND_OVER: asRecovery(onCluster('Update')),
  TERN_LEAVE_MASTER: asRecovery(onCluster('Update')),
  TERN_REBUILD_SLAVE: asRecovery(onCluster('Update'), { atMember: 'own' }),
  TERN_SET_REPLICAS: asRecovery(onCluster('Update')),
} satisfies Declarations

/**
 * Requests that change the place of a broker in its group.
 * @param mayChange whether the sender of a request may do so
 */
export function roleHandlers(roles: RoleChanges, mayChange: (request: Request) => boolean): HandlerFamily {
  const check = roleCheck(mayChange)
  return {
    [RequestCode.TERN_PROMOTE_SLAVE]: async (request) => {
      check(request)
      const progress = await roles.promote(request.boolean('isForced'))
      return { body: Buffer.from(JSON.stringify(progress)) }
    },
    [RequestCode.TERN_HAND_OVER]: (request) => {
      // a slave has proved that it belongs to the cluster
      if (!roles.hasSlaveAt(remoteOf(request.peer).ip)) check(request)
      roles.handOver(request.text('slaveAddress'))
      return {}
    },
    [RequestCode.TERN_LEAVE_MASTER]: (request) => {
      const master = request.text('master')
      if (!roles.isMember(request.text('proof'), master)) check(request)
      const address = request.optionalText('successor')
      // older versions do not send it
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
      // older versions do not send it
      const isForced = request.optionalText('isForced') === 'true'
      return { body: Buffer.from(JSON.stringify(await roles.rebuild(isForced))) }
    },
  }
}
