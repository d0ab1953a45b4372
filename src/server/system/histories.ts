import type { Host } from '../../base/host.ts'
import type { Turn } from '../../base/turn.ts'
import { AUDIT_FOLDER, AuditLog } from '../../broker/tables/audit/audit-log.ts'
import { LeaderHistory } from '../../broker/tables/audit/leader-history.ts'
import { NAMESRV_AUDIT_FOLDER } from '../config/server-files.ts'
import type { Config } from '../config/settings.ts'

/**
 * A process's audit logs and leader history. They stay open while the broker restarts in another role. Each file is
 * created with its first entry.
 */
export class Histories {
  readonly brokerAudit: AuditLog
  /** The NameServer's audit log. It has its own folder, because another process's broker may share the store. */
  readonly namesrvAudit: AuditLog
  readonly leaders: LeaderHistory

  constructor(host: Host, turn: Turn, { auditLogBytesMax: bytesMax, storePathRootDir }: Config) {
    const dir = AUDIT_FOLDER.pathIn(storePathRootDir)
    this.brokerAudit = new AuditLog({ host, turn, bytesMax, dir })
    this.namesrvAudit = new AuditLog({
      host,
      turn,
      bytesMax,
      dir: NAMESRV_AUDIT_FOLDER.pathIn(storePathRootDir),
    })
    this.leaders = new LeaderHistory({ host, turn, dir })
  }

  async close(): Promise<void> {
    await Promise.all([this.brokerAudit.close(), this.namesrvAudit.close(), this.leaders.close()])
  }
}
