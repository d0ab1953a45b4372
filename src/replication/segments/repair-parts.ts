import type { Host } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import type { CopyLimit } from '../copy-limit.ts'

/** The delay before replicas are asked again for data that they did not have. */
export const ASK_AGAIN_MS = 3_600_000

/** The dependencies of log repair and segment repair. */
export interface RepairParts {
  readonly host: Pick<Host, 'clock' | 'disk' | 'fileRepairs' | 'log'>
  readonly store: MessageStore
  readonly calls: Pick<ReplicaCalls, 'call' | 'peers' | 'serve'>
  /** The rate limit for the initial copy of segments. Repairs have no limit. */
  readonly copyLimit?: CopyLimit
  readonly isMaster?: boolean
  readonly isCompacted: (topic: string) => boolean
  /** Names the replicas that may have a range, besides those that have answered. Undefined if there is none. */
  readonly othersThan: (answered: readonly string[]) => string | undefined
  /** Returns the setting waitForAbsentReplicas. */
  readonly waitsForAbsent: () => boolean
}

/** The text that is appended to the log damage report while a repair waits for absent replicas. */
export function awaitedReplicasText(replicas: string): string {
  return (
    `it waits for a copy from ${replicas}. Start all replicas, with TernMQ 0.12.0 or later. ` +
    'To skip the damaged messages instead, set waitForAbsentReplicas=false at this broker'
  )
}
