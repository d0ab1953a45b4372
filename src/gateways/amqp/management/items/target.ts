import type { HostAccounts } from '../../../../auth/host-accounts.ts'
import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'

/** What the API and imports change. */
export interface Target {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly accounts: HostAccounts
}

/** `QueueEngine.whenStored` as a promise. */
export async function stored({ queues }: Broker, needsSync = false): Promise<void> {
  if (!(await new Promise<boolean>((resolve) => queues.whenStored(resolve, needsSync))))
    throw new MqError(
      'notWritable',
      'the change may not be stored: a write failed, or the leader has changed',
    )
}
