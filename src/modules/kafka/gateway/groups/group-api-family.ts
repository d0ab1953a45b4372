import type { ApiFamily } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ClassicMembership } from './classic-membership.ts'
import { groupAdminHandlers } from './group-admin.ts'
import type { GroupCoordinator } from './group-coordinator.ts'
import { servePresence } from './group-presence.ts'
import { memberHandlers } from './member-calls.ts'
import { offsetCommitHandler, offsetDeleteHandler } from './offset-commit.ts'
import { offsetFetchHandler } from './offset-fetch.ts'
import { serveOffsets } from './owned-offsets.ts'

/** Creates the handlers for classic group membership, offsets and group administration. */
export function groupApiFamily(parts: GatewayParts, coordinator: GroupCoordinator): ApiFamily {
  serveOffsets(parts, coordinator.owners)
  servePresence(parts, coordinator.owners)
  return {
    handlers: [
      ...memberHandlers(coordinator, new ClassicMembership(coordinator)),
      offsetCommitHandler(parts, coordinator),
      offsetDeleteHandler(parts, coordinator),
      offsetFetchHandler(parts, coordinator),
      ...groupAdminHandlers(parts, coordinator),
    ],
    stop: () => coordinator.stop(),
  }
}
