import { defineHandler, type Feature } from '../call.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { ConsumerGroupHeartbeat } from './consumer-api.ts'
import { describeHandler } from './describe-consumers.ts'
import { Heartbeats } from './heartbeats.ts'

/** The calls of `group.protocol=consumer`. */
export function consumerFeature(parts: GatewayParts, coordinator: GroupCoordinator): Feature {
  const heartbeats = new Heartbeats(parts, coordinator)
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
