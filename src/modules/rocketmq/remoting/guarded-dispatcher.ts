import { MqError } from '../../../base/errors.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import { CLIENT_BODY_BYTES_MAX } from '../../../protocol/json/json-fields.ts'
import { RequestDispatcher } from '../../../remoting/request-dispatcher.ts'
import { permissionTestHandlers } from './admin/permission-test.ts'
import { auditLogHandlers } from './audit/history-requests.ts'
import { RequestAudit, type RequestAuditParts } from './audit/request-audit.ts'
import { RequestGuard } from './guard/request-guard.ts'
import { Senders } from './guard/senders.ts'
import { QuotaThrottle } from './quotas/quota-throttle.ts'
import type { RequestTable } from './requests.ts'

/** What a server gives its gateway for the checks and the audit log. */
export type GuardParts = Pick<RequestAuditParts, 'access' | 'requests' | 'showsSetting' | 'sources'>

/** The dispatcher of a broker or NameServer. It applies the declaration of each request before its handler. */
export class GuardedDispatcher extends RequestDispatcher {
  readonly senders: Senders
  readonly #requests: RequestTable

  constructor(given: Omit<RequestAuditParts, 'declarationOf'>) {
    const { access, requests, sources } = given
    const { declarationOf } = requests
    const { auditLog, authority, host, quotas } = access
    super(new SparseLog(host.log, host.clock))
    this.#requests = requests
    const parts = { ...given, declarationOf }
    this.guard = authority && new RequestGuard(parts)
    this.watcher = new RequestAudit(parts)
    this.bodyBytesMax = (code) =>
      declarationOf(code)?.hasLargeBody ? Number.POSITIVE_INFINITY : CLIENT_BODY_BYTES_MAX
    const quotasChanged = (): void => {
      this.throttle = quotas?.has('send') || quotas?.has('pull') ? new QuotaThrottle(parts, this) : undefined
    }
    quotas?.onChange(quotasChanged)
    quotasChanged()
    this.senders = new Senders(given)
    this.add(permissionTestHandlers(authority, sources))
    this.add(auditLogHandlers(auditLog, this.senders))
  }

  protected override checkNew(code: number): void {
    super.checkNew(code)
    if (!this.#requests.isSupported(code))
      throw new MqError(
        'internal',
        `request code ${code} has no declaration beside its handler: see requests.ts`,
      )
  }
}
