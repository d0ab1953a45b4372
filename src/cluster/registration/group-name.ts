import { messageOf } from '../../base/errors.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import type { Broker } from '../../broker/broker.ts'

export const GROUP_NAME_FILE = new StateFile<string>('ternmq/group-name', {
  about: 'name with which the broker last was a master or copied one',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode: (name) => Buffer.from(`${name}\n`), decode: (content) => content.toString().trim() },
})

/**
 * Stores the brokerName under which a store's broker last was a master or replicated one. This detects a slave whose
 * brokerName was changed, which would find no master or a wrong one.
 */
export class StoredGroupName {
  readonly #broker: Broker
  readonly #file: SavedState<string>
  #name: string
  #writing: Promise<void> = Promise.resolve()

  /** @throws MqError storeUnreadable */
  constructor(broker: Broker) {
    const { host, store } = broker
    this.#broker = broker
    this.#file = GROUP_NAME_FILE.in(host.disk, store.settings.rootDir)
    this.#name = this.#file.read() ?? ''
  }

  /** This slave's former brokerName. Undefined if it is unchanged, or the slave replicates a master. */
  get formerName(): string | undefined {
    const { brokerName } = this.#broker.settings
    const { brokerId, isSlave } = this.#broker.role
    // A broker in the slave role with id 0 is really a master in standby, so it does not count as lost.
    const isLost = isSlave && brokerId > 0 && !this.#broker.replication?.isMasterUp
    return isLost && this.#name !== '' && this.#name !== brokerName ? this.#name : undefined
  }

  /** Logs a warning if this slave's brokerName has changed. Called at the start. */
  warnIfRenamed(): void {
    const { formerName } = this
    const { host, settings } = this.#broker
    if (formerName === undefined) return
    host.log.warn(
      { brokerName: settings.brokerName, before: formerName },
      `this slave has the messages of ${formerName}, but its brokerName is ${settings.brokerName} now, so it does not follow the master of ${formerName}. ` +
        'If the new name is a mistake, correct brokerName and restart',
    )
  }

  /** Stores the current name once this broker is a master or replicates one. Called periodically. */
  saveIfConfirmed(): void {
    const { replication, role, settings } = this.#broker
    const { brokerName } = settings
    const { brokerId, isSlave } = role
    const isRight = !isSlave || (brokerId > 0 && replication?.isMasterUp === true)
    if (!isRight || this.#name === brokerName) return
    this.#name = brokerName
    this.#writing = this.#writing.then(() => this.#write(brokerName))
  }

  /** Resolves when all writes are done. */
  settled(): Promise<void> {
    return this.#writing
  }

  async #write(name: string): Promise<void> {
    const { log } = this.#broker.host
    try {
      await this.#file.replace(name)
    } catch (error) {
      log.warn({ path: this.#file.path, error: messageOf(error) }, 'could not store the name of the group')
    }
  }
}
