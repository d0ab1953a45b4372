import type { Authority } from '../auth/authority.ts'
import type { Connection, Host, Logger } from '../base/host.ts'
import { SparseLog } from '../base/sparse-log.ts'
import type { AuditLog } from '../broker/tables/audit/audit-log.ts'
import type { Quotas } from '../broker/tables/quotas/quotas.ts'
import { BarrierConnection, type CommitBarrier } from './commit-barrier.ts'

export interface AccessParts {
  /** Name of the gateway in the log and the audit log. */
  readonly protocol: string
  readonly host: Pick<Host, 'clock' | 'log'>
  /** Undefined if clients need no user. */
  readonly authority: Authority | undefined
  readonly auditLog: Pick<AuditLog, 'add' | 'page'>
  /** Undefined at a NameServer. */
  readonly quotas: Quotas | undefined
  /** Set at the leader of a Raft group. */
  readonly barrier?: CommitBarrier | undefined
}

/** The rules for the clients of one gateway. The gateway applies them through a `Caller` for each client. */
export class AccessControl implements AccessParts {
  readonly protocol: string
  readonly host: AccessParts['host']
  readonly authority: Authority | undefined
  readonly auditLog: AccessParts['auditLog']
  readonly quotas: Quotas | undefined
  /** The gateway of the main port outlasts a role, so it gets the barrier when its broker begins to lead. */
  barrier: CommitBarrier | undefined
  /** Leaves out repeated lines, so each refusal may be logged. */
  readonly refusals: Logger

  constructor({ auditLog, authority, barrier, host, protocol, quotas }: AccessParts) {
    this.protocol = protocol
    this.host = host
    this.authority = authority
    this.auditLog = auditLog
    this.quotas = quotas
    this.barrier = barrier
    this.refusals = new SparseLog(host.log, host.clock)
  }

  /** Returns the connection with all its output held until the commit. */
  behindBarrier(connection: Connection): Connection {
    if (!this.barrier) return connection
    const held = new BarrierConnection(connection)
    held.barrier = this.barrier
    held.isAlwaysStrict = true
    return held
  }
}
