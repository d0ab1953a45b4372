import type { ClusterConfig, Role } from '../cluster-config.ts'

/** Returns the role for a slave that replaces a failed master, with a note for the operator. */
export function roleAfterFailure({ givenRole, values }: ClusterConfig): {
  brokerRole: Role['brokerRole']
  note: string
} {
  const { brokerName, inSyncReplicas, strictReplication } = values
  if (strictReplication && inSyncReplicas > 1)
    return {
      brokerRole: 'SYNC_MASTER',
      note:
        `It is a SYNC_MASTER: producers and consumers wait until ${inSyncReplicas} brokers have its messages. ` +
        `To continue with fewer until a slave follows, run: ternmq broker set-replicas ${brokerName} ${inSyncReplicas - 1}`,
    }
  const toWait =
    givenRole.brokerRole === 'SYNC_MASTER'
      ? 'From its next restart on, it is a SYNC_MASTER, as in its settings: restart it when a slave follows it.'
      : 'If each message must be on two brokers, set brokerRole=SYNC_MASTER and inSyncReplicas=2 when a slave follows it, and restart it.'
  return {
    brokerRole: 'ASYNC_MASTER',
    note: `It is an ASYNC_MASTER: sends wait for no slave, as none may be left. ${toWait}`,
  }
}
