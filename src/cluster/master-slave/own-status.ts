import { endpointText } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ReplicaStatus, ReplicationStatus } from '../../protocol/body/replication-status.ts'
import { type Epochs, lastWrittenEpoch } from '../../replication/epochs.ts'
import type { MessageStore } from '../../store/message-store.ts'

/** Maximum number of epochs in a report. */
const EPOCHS_REPORTED = 100

/** Returns the log's epochs for this broker's status report. */
export function epochStatus(
  { list }: Epochs,
  { storedEnd }: MessageStore,
): Pick<ReplicationStatus, 'epochs' | 'lastWritten'> {
  return {
    epochs: list.slice(-EPOCHS_REPORTED).map(({ id }) => id),
    lastWritten: lastWrittenEpoch(list, storedEnd)?.id,
  }
}

/** Returns this broker's own part of its replication status. */
export function ownStatus(
  { role, settings }: Broker,
  processId: number,
  store: MessageStore,
): Pick<
  ReplicaStatus,
  'address' | 'brokerId' | 'processId' | 'logEnd' | 'isInSync' | 'problem' | 'release' | 'features'
> {
  const { advertised } = settings
  const { brokerId } = role
  return {
    address: endpointText(advertised),
    brokerId,
    processId,
    logEnd: store.storedEnd,
    isInSync: store.damage.problem === undefined,
    problem: store.damage.problem ?? '',
    release: store.features.release,
    features: store.features.state,
  }
}
