import type { Authority } from '../../auth/authority.ts'
import type { Host } from '../../base/host.ts'
import type { Caller } from '../../dashboard/api/api-request.ts'
import type { Config } from '../config/settings.ts'
import type { ClusterAccess } from './worker-messages.ts'

/** What the dashboard needs of its server. */
export interface DashboardSource {
  readonly host: Pick<Host, 'clock' | 'random' | 'log'>
  readonly config: Config
  /** The folder with the built page. */
  readonly pageDir: URL
  /** Undefined without authentication, and until they are read. */
  readonly users: () => Authority | undefined
  readonly access: (caller?: Caller) => ClusterAccess
}
