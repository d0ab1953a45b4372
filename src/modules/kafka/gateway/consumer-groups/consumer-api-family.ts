import { type ApiFamily, defineHandler } from '../call.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ConsumerGroupHeartbeat } from './consumer-api.ts'
import { describeHandler } from './describe-consumers.ts'
import { HeartbeatHandler } from './heartbeats.ts'

/** Creates the handlers for consumers with `group.protocol=consumer` (KIP-848). */
export function consumerApiFamily(parts: GatewayParts, coordinator: GroupCoordinator): ApiFamily {
  const heartbeats = new HeartbeatHandler(parts, coordinator)
  return {
    handlers: [
      defineHandler({
        api: ConsumerGroupHeartbeat,
        role: 'coordinator',
        permissions: 'perItem',
        audit: 'none',
        handle: (request, call) => heartbeats.handle(request, call),
        refuse: (_, error) => error,
      }),
      describeHandler(parts, coordinator),
    ],
  }
}
