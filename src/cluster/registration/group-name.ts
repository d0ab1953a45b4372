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
 * The name of the group whose messages a store has: the brokerName with which its broker was last a
 * master, or copied one. It is in a file of the store. A slave with another brokerName finds no master,
 * or a wrong one.
 */
export class GroupName {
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

  /** The group that this slave had before. Undefined if it has the same one, or copies a master. */
  get before(): string | undefined {
    const { brokerName } = this.#broker.settings
    const { brokerId, isSlave } = this.#broker.role
    // with id 0, it is a master that stands by
    const isLost = isSlave && brokerId > 0 && !this.#broker.replication?.isMasterUp
    return isLost && this.#name !== '' && this.#name !== brokerName ? this.#name : undefined
  }

  /** Called at the start. */
  report(): void {
    const { before } = this
    const { host, settings } = this.#broker
    if (before === undefined) return
    host.log.warn(
      { brokerName: settings.brokerName, before },
      `this slave has the messages of ${before}, but its brokerName is ${settings.brokerName} now, so it does not follow the master of ${before}. ` +
        'If the new name is a mistake, correct brokerName and restart',
    )
  }

  /** Called periodically. Stores the present name when it has proved right. */
  review(): void {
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
