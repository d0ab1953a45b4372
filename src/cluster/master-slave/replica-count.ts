import { MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { ReplicaGroupFile } from './replica-group-file.ts'

interface ReplicaCountParts {
  readonly note: ReplicaGroupFile
  readonly config: Pick<ClusterSettings, 'brokerRole' | 'inSyncReplicas'>
  readonly log: Logger
  readonly onChange: () => void
}

/**
 * The number of replicas in a master's group, including the master: the most that ever had its log at the same time. A
 * failing slave must not weaken the guarantees, so only an operator lowers it.
 */
export class ReplicaCount {
  value: number
  readonly #parts: ReplicaCountParts

  constructor(parts: ReplicaCountParts) {
    this.#parts = parts
    this.value = parts.note.replicaCount
  }

  /** Copies that a send needs. Even a new SYNC_MASTER needs a slave, unless an operator lowers the replica count. */
  get copiesNeeded(): number {
    const { config, note } = this.#parts
    if (config.brokerRole !== 'SYNC_MASTER') return 1
    return note.isCountLowered ? Math.min(config.inSyncReplicas, this.value) : config.inSyncReplicas
  }

  /** Raises the count if more replicas have the log now. */
  raiseTo(count: number): void {
    if (count <= this.value) return
    const { config, log, note, onChange } = this.#parts
    this.value = count
    try {
      note.setReplicaCount(count, note.isCountLowered && count < config.inSyncReplicas)
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not save the number of replicas: it holds until a restart')
    }
    onChange()
  }

  /** Lowers the replica count at an operator's request. @throws MqError refused; the disk's error */
  lower(count: number, presentCount: number): void {
    const { log, note, onChange } = this.#parts
    if (count > this.value)
      throw new MqError(
        'refused',
        `the number of replicas is ${this.value}. To raise it, start another slave`,
      )
    if (count < presentCount)
      throw new MqError(
        'refused',
        `the number of running replicas is ${presentCount}. First stop the slaves that you want to remove`,
      )
    if (note.joining.length > 0) note.setJoining([])
    note.setReplicaCount(count, true)
    log.warn({ before: this.value, replicas: count }, 'an operator has lowered the number of replicas')
    this.value = count
    onChange()
  }
}
