import type { Authority } from '../../../../auth/authority.ts'
import { senderOf } from '../../../../auth/request-sender.ts'
import type { DeclarationOf, RequestDeclaration } from '../../../../auth/requests/declaration.ts'
import type { RightsRequest } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { ServingClearance } from '../../../../cluster/clearance.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'

const EMPTY_RIGHTS_REQUEST: RightsRequest = {
  field: () => undefined,
  topicOfRecord: () => undefined,
  clusterName: '',
}

/** Refuses all but status and recovery requests while the broker waits for the catalogue. Checks no signatures. */
export function catalogueGate(
  clearance: ServingClearance,
  authority: Authority | undefined,
  declarationOf: DeclarationOf,
): (header: HeaderScan) => void {
  return (header) => {
    const { problem } = clearance
    if (problem === undefined) return
    const declaration = declarationOf(header.code)
    if (!(declaration && isAllowedWhileWaiting(declaration))) throw new MqError('busy', problem)
    // Accept only the brokers' own credentials, because any locally stored user may have been revoked.
    if (authority && !senderOf(authority, header, {})?.isInner)
      throw new MqError(
        'busy',
        `${problem}. Until then, commands need the key of innerClientAuthenticationCredentials`,
      )
  }
}

function isAllowedWhileWaiting({ audit, passesGate, right }: RequestDeclaration): boolean {
  if (passesGate) return true
  const isQuery = audit === 'none' || audit === 'lookups'
  return (
    isQuery && typeof right === 'function' && right(EMPTY_RIGHTS_REQUEST)?.[0]?.resource.type === 'Cluster'
  )
}
