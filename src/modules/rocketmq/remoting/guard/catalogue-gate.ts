import type { Authority } from '../../../../auth/authority.ts'
import type { Declaration, DeclarationOf } from '../../../../auth/requests/declaration.ts'
import type { RightsRequest } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Clearance } from '../../../../cluster/clearance.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { ACCESS_KEY } from '../../../../protocol/frame/signature.ts'

const WITHOUT_FIELDS: RightsRequest = {
  field: () => undefined,
  topicOfRecord: () => undefined,
  clusterName: '',
}

/** Refuses all but the status and the recovery of a broker that waits for the catalogue. The guard checks signatures next. */
export function catalogueGate(
  clearance: Clearance,
  authority: Authority | undefined,
  declarationOf: DeclarationOf,
): (header: HeaderScan) => void {
  return (header) => {
    const { problem } = clearance
    if (problem === undefined) return
    const declaration = declarationOf(header.code)
    if (!(declaration && passes(declaration))) throw new MqError('busy', problem)
    // any stored user may have been revoked
    if (authority && !authority.principal(header.optionalText(ACCESS_KEY) ?? '')?.isInner)
      throw new MqError(
        'busy',
        `${problem}. Until then, commands need the key of innerClientAuthenticationCredentials`,
      )
  }
}

function passes({ audit, passesGate, right }: Declaration): boolean {
  if (passesGate) return true
  const isQuery = audit === 'none' || audit === 'lookups'
  return isQuery && typeof right === 'function' && right(WITHOUT_FIELDS)?.[0]?.resource.type === 'Cluster'
}
