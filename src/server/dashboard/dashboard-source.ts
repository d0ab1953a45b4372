import type { Authority } from '../../auth/authority.ts'
import type { SignOnSettings } from '../../auth/identity.ts'
import type { Host } from '../../base/host.ts'
import type { Caller } from '../../dashboard/api/api-request.ts'
import type { Config } from '../config/settings.ts'
import type { ClusterAccess } from './worker-messages.ts'

/** What the dashboard needs from the server that hosts it. */
export interface DashboardSource {
  readonly host: Pick<Host, 'clock' | 'random' | 'log'>
  readonly config: Config
  /** The folder with the dashboard's built web page. */
  readonly pageDir: URL
  /** Returns the users who can log in. Undefined without authentication, and until they are loaded. */
  readonly users: () => Authority | undefined
  readonly signOn?: () => SignOnSettings | undefined
  readonly access: (caller?: Caller) => ClusterAccess
}
