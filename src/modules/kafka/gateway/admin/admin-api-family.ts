import type { ApiFamily } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { aclHandlers } from './acl-calls.ts'
import { quotaHandlers } from './client-quotas.ts'
import { configResourceHandlers } from './config-resources.ts'
import { logDirHandlers } from './log-dirs.ts'
import { placementHandlers } from './placement-calls.ts'
import { REFUSED_CALLS } from './refused-calls.ts'
import { scramUserHandlers } from './scram-users.ts'

/** Kafka's admin calls that are about neither topics, groups nor transactions (docs/kafka/security.md#users-and-acls-with-kafkas-tools). */
export function adminApiFamily(parts: GatewayParts): ApiFamily {
  const families = [
    aclHandlers,
    scramUserHandlers,
    quotaHandlers,
    logDirHandlers,
    placementHandlers,
    configResourceHandlers,
  ]
  return { handlers: [...families.flatMap((handlersOf) => handlersOf(parts)), ...REFUSED_CALLS] }
}
