import { dirname } from 'node:path'
import { messageOf } from '../../base/errors.ts'
import type { SavedState } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import type { Broker } from '../../broker/broker.ts'

/** How long to wait for the name's former holder. A broker that starts at the same time has registered by then. */
const YIELD_MS = 30_000

export const REFUSAL_FILE = new StateFile<string>('ternmq/name-refused', {
  about: 'address of another broker that uses the name of this one',
  detectedBy: 'nothing',
  repairedFrom: 'scratch',
  backup: 'leftOut',
  codec: { encode: (text) => Buffer.from(text), decode: (content) => content.toString() },
})

/**
 * Remembers in the store that another broker used this one's name. After a machine restart, this broker could register
 * first, so it waits for the other one.
 */
export class NameConflictFile {
  readonly #broker: Broker
  readonly #file: SavedState<string>
  /** The other broker that used this brokerName when the store was last open. Undefined until the file is read. */
  #formerHolder: { readonly holder: string | undefined; readonly untilMs: number } | undefined
  #hasStoredHolder = false
  /** Ensures that only one write runs at a time. */
  #writing: Promise<void> = Promise.resolve()

  constructor(broker: Broker) {
    this.#broker = broker
    this.#file = REFUSAL_FILE.in(broker.host.disk, broker.store.settings.rootDir)
  }

  /** Address of the broker that this one waits for. Undefined if it need not wait. */
  get yieldsTo(): string | undefined {
    this.#formerHolder ??= this.#read()
    const { holder, untilMs } = this.#formerHolder
    return this.#broker.host.clock.monoMs() < untilMs ? holder : undefined
  }

  /** Stores which broker uses the brokerName. @param holder its address; undefined if it is this broker */
  put(holder: string | undefined): void {
    this.#formerHolder = { holder: undefined, untilMs: 0 }
    if (holder === undefined && !this.#hasStoredHolder) return
    this.#hasStoredHolder = holder !== undefined
    const { host, role, settings } = this.#broker
    if (holder === undefined)
      host.log.info({}, `the name conflict is resolved: this broker is registered as ${settings.brokerName}`)
    const text = holder === undefined ? '' : `${settings.brokerName} ${holder} ${role.brokerId}\n`
    this.#writing = this.#writing.then(() => this.#write(text))
  }

  /** Called when the other broker does not need the name any more. */
  endWait(): void {
    this.#formerHolder = { holder: undefined, untilMs: 0 }
  }

  /** Resolves when all writes are done. */
  settled(): Promise<void> {
    return this.#writing
  }

  async #write(text: string): Promise<void> {
    const { disk, log } = this.#broker.host
    try {
      disk.mkdirSync(dirname(this.#file.path))
      await this.#file.replace(text)
    } catch (error) {
      log.warn(
        { path: this.#file.path, error: messageOf(error) },
        'could not store which broker uses the name of this one',
      )
    }
  }

  #read(): { readonly holder: string | undefined; readonly untilMs: number } {
    const { host, role, settings } = this.#broker
    const text = this.#file.read() ?? ''
    this.#hasStoredHolder = text !== ''
    // Compare the broker id too: a broker that is now a slave does not compete with its master.
    const [name, holder, brokerId = '0'] = text.trim().split(' ')
    const untilMs = host.clock.monoMs() + YIELD_MS
    const isSame = name === settings.brokerName && brokerId === String(role.brokerId)
    return isSame ? { holder, untilMs } : { holder: undefined, untilMs }
  }
}
