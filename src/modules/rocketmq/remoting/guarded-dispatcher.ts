import { MqError } from '../../../base/errors.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { CLIENT_BODY_BYTES_MAX } from '../../../protocol/json/json-fields.ts'
import { RequestDispatcher } from '../../../remoting/request-dispatcher.ts'
import { type ModuleVerdict, permissionTestHandlers } from './admin/permission-test.ts'
import { auditLogHandlers } from './audit/history-requests.ts'
import { RequestAudit, type RequestAuditParts } from './audit/request-audit.ts'
import { RequestGuard } from './guard/request-guard.ts'
import { SenderPermissions } from './guard/sender-permissions.ts'
import { QuotaThrottle } from './quotas/quota-throttle.ts'
import type { RequestTable } from './requests.ts'

/** What a server gives its gateway for permission checks and the audit log. */
export type GuardParts = Pick<RequestAuditParts, 'access' | 'requests' | 'showsSetting' | 'sources'> & {
  readonly moduleVerdict?: ModuleVerdict
}

/** A broker's or NameServer's request dispatcher. Applies permissions, quotas and auditing before each handler. */
export class GuardedDispatcher extends RequestDispatcher {
  readonly senders: SenderPermissions
  readonly #requests: RequestTable

  constructor(given: Omit<RequestAuditParts, 'declarationOf'> & GuardParts) {
    const { access, requests, sources } = given
    const { declarationOf } = requests
    const { auditLog, authority, host, quotas } = access
    super(new RateLimitedLog(host.log, host.clock))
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
    this.senders = new SenderPermissions(given)
    this.add(permissionTestHandlers(authority, sources, given.moduleVerdict))
    this.add(auditLogHandlers(auditLog, this.senders))
  }

  protected override nameOf(code: number): string | undefined {
    return this.#requests.nameOf(code)
  }

  protected override checkCodeIsFree(code: number): void {
    super.checkCodeIsFree(code)
    if (!this.#requests.isSupported(code))
      throw new MqError(
        'internal',
        `request code ${code} has no declaration beside its handler: see requests.ts`,
      )
  }
}
