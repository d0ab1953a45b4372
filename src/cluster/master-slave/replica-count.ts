import { MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { ClusterSettings } from '../cluster-config.ts'
import type { GroupNote } from './group-note.ts'

interface Parts {
  readonly note: GroupNote
  readonly config: Pick<ClusterSettings, 'brokerRole' | 'inSyncReplicas'>
  readonly log: Logger
  readonly onChange: () => void
}

/**
 * The number of replicas of a master's group, with the master: the most that have had its log at the same time. A slave
 * that fails must not weaken the guarantees, so only an operator lowers it.
 */
export class ReplicaCount {
  value: number
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
    this.value = parts.note.replicaCount
  }

  /** A new SYNC_MASTER waits for its first slave, so the count limits this only after an operator has set it. */
  get copiesNeeded(): number {
    const { config, note } = this.#parts
    if (config.brokerRole !== 'SYNC_MASTER') return 1
    return note.isCountLowered ? Math.min(config.inSyncReplicas, this.value) : config.inSyncReplicas
  }

  /** Called with the number of replicas that have the log now. */
  seen(count: number): void {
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

  /** @throws MqError refused; the disk's error */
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
