import { asChange, type Declarations } from '../../../auth/requests/declaration.ts'
import { onCluster } from '../../../auth/requests/rights.ts'
import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import { upgradeObstacles } from '../../../protocol/body/upgrade-obstacles.ts'
import type { HandlerFamily, Request } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'

export const upgradeRequests = {
  TERN_RAISE_FEATURE_LEVEL: asChange(onCluster('Update')),
} satisfies Declarations

/**
 * The request of `ternmq cluster upgrade`. It checks the replicas again, because one may have changed since the
 * command has looked.
 * @param check throws if the sender may not change the group
 */
export function upgradeHandlers(
  broker: Pick<Broker, 'replication' | 'store'>,
  check: (request: Request) => void,
): HandlerFamily {
  return {
    [RequestCode.TERN_RAISE_FEATURE_LEVEL]: (request) => {
      check(request)
      const upgrade = { level: request.integer('level'), ignoresAbsent: request.boolean('ignoresAbsent') }
      const [obstacle] = broker.replication ? upgradeObstacles(broker.replication.status(), upgrade) : []
      if (obstacle !== undefined) throw new MqError('refused', obstacle)
      if (!request.boolean('isDryRun')) broker.store.features.upgrade(upgrade.level)
      return {}
    },
  }
}
