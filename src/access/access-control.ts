import type { Authority } from '../auth/authority.ts'
import type { Connection, Host, Logger } from '../base/host.ts'
import { RateLimitedLog } from '../base/rate-limited-log.ts'
import type { AuditLog } from '../broker/tables/audit/audit-log.ts'
import type { Quotas } from '../broker/tables/quotas/quotas.ts'
import { BarrierConnection, type CommitBarrier } from './commit-barrier.ts'

export interface AccessParts {
  /** Name of the gateway in the log and the audit log. */
  readonly protocol: string
  readonly host: Pick<Host, 'clock' | 'log'>
  /** The source of users and permissions. Undefined if clients need not log in. */
  readonly authority: Authority | undefined
  readonly auditLog: Pick<AuditLog, 'add' | 'page'>
  /** The rate limits of clients. Undefined on a NameServer. */
  readonly quotas: Quotas | undefined
  /** Delays responses until their changes are committed. Set only on a Raft leader. */
  readonly barrier?: CommitBarrier | undefined
}

/** The rules for the clients of one gateway. The gateway applies them through a `Caller` for each client. */
export class AccessControl implements AccessParts {
  readonly protocol: string
  readonly host: AccessParts['host']
  readonly authority: Authority | undefined
  readonly auditLog: AccessParts['auditLog']
  readonly quotas: Quotas | undefined
  /** Delays responses until the Raft commit. Set on becoming leader, as the main gateway outlives role changes. */
  barrier: CommitBarrier | undefined
  /** Logs refused requests. It suppresses repeated lines, so callers need no rate limit. */
  readonly refusals: Logger

  constructor({ auditLog, authority, barrier, host, protocol, quotas }: AccessParts) {
    this.protocol = protocol
    this.host = host
    this.authority = authority
    this.auditLog = auditLog
    this.quotas = quotas
    this.barrier = barrier
    this.refusals = new RateLimitedLog(host.log, host.clock)
  }

  /** Wraps a connection so that each write waits for the Raft commit, if there is a barrier. */
  behindBarrier(connection: Connection): Connection {
    if (!this.barrier) return connection
    const held = new BarrierConnection(connection)
    held.barrier = this.barrier
    held.everyWriteWaits = true
    return held
  }
}
