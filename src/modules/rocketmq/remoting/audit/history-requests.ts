import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import type { AuditLog } from '../../../../broker/tables/audit/audit-log.ts'
import type { LeaderHistory } from '../../../../broker/tables/audit/leader-history.ts'
import { AUDIT_PARTS, encodeAuditPage } from '../../../../protocol/body/audit-entries.ts'
import { encodeLeaderChanges } from '../../../../protocol/body/leader-changes.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { withoutKeys } from './entry-texts.ts'

export const historyRequests = {
  TERN_GET_AUDIT_LOG: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_GET_LEADER_CHANGES: asQuery(onCluster('Get'), { atMember: 'own' }),
} satisfies RequestDeclarations

/** Handles TERN_GET_AUDIT_LOG (docs/protocol/requests.md#administration). */
export function auditLogHandlers(
  auditLog: Pick<AuditLog, 'page'>,
  senders: SenderPermissions,
): HandlersByCode {
  return {
    [RequestCode.TERN_GET_AUDIT_LOG]: async (request) => {
      const part = AUDIT_PARTS.find((each) => each === request.text('part'))
      if (!part) throw new MqError('invalidParameter', `part must be one of ${AUDIT_PARTS.join(', ')}`)
      const isReadable = senders.readableTopics(request)
      const page = await auditLog.page({
        shownOf: (entry) => withoutKeys(entry, isReadable),
        part,
        countMax: request.integer('max'),
        cursor: request.optionalText('cursor'),
        user: request.optionalText('user'),
        request: request.optionalText('request'),
        grep: request.optionalText('grep'),
        fromMs: request.optionalInteger('fromMs', undefined),
        toMs: request.optionalInteger('toMs', undefined),
      })
      return { body: encodeAuditPage(page) }
    },
  }
}

export function leaderHistoryHandlers(history: LeaderHistory): HandlersByCode {
  return {
    [RequestCode.TERN_GET_LEADER_CHANGES]: async () => ({
      body: encodeLeaderChanges(await history.changes()),
    }),
  }
}
