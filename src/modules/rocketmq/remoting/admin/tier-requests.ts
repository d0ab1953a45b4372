import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { TierChecks } from '../../../../broker/admin/reports/tier-checks.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { encodeTierCheck } from '../../../../protocol/body/tier-reports.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

export const tierRequests = {
  TERN_CHECK_TIER: asQuery(onCluster('Get'), { atMember: 'own' }),
} satisfies RequestDeclarations

/** Handles TERN_CHECK_TIER, which checks the object storage tier (docs/protocol/requests.md#administration). */
export function tierHandlers(broker: Broker): HandlersByCode {
  const checks = new TierChecks(broker)
  return {
    [RequestCode.TERN_CHECK_TIER]: async (request) => ({
      body: encodeTierCheck(await checks.check(request.optionalBoolean('readOnly', false))),
    }),
  }
}
