import { dirname } from 'node:path'
import { readNewest, replaceFile } from '../../base/atomic-file.ts'
import { messageOf } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'

/** A broker that is started at the same time has registered by then. */
const YIELD_MS = 30_000

/**
 * Stores in the store's folder that another broker used the name of this one. After a restart of
 * the machine, both brokers start again, and this one could register first. Therefore it waits for
 * the other one.
 */
export class RefusalNote {
  readonly #broker: Broker
  readonly #path: string
  /** The broker that used the name when the store was last open. Undefined until it is read. */
  #before: { readonly holder: string | undefined; readonly untilMs: number } | undefined
  #isThere = false
  /** Ensures that only one write runs at a time. */
  #writing: Promise<void> = Promise.resolve()

  constructor(broker: Broker) {
    this.#broker = broker
    this.#path = pathIn(broker.store.settings.rootDir)
  }

  /** Address of the broker that this one waits for. Undefined if it need not wait. */
  get yieldsTo(): string | undefined {
    this.#before ??= this.#read()
    const { holder, untilMs } = this.#before
    return this.#broker.host.clock.monoMs() < untilMs ? holder : undefined
  }

  /** @param holder address of the broker that uses the name; undefined if it is this one */
  put(holder: string | undefined): void {
    this.#before = { holder: undefined, untilMs: 0 }
    if (holder === undefined && !this.#isThere) return
    this.#isThere = holder !== undefined
    const { host, role, settings } = this.#broker
    if (holder === undefined)
      host.log.info({}, `the name conflict is resolved: this broker is registered as ${settings.brokerName}`)
    const text = holder === undefined ? '' : `${settings.brokerName} ${holder} ${role.brokerId}\n`
    this.#writing = this.#writing.then(() => this.#write(text))
  }

  /** Called when the other broker does not need the name any more. */
  endWait(): void {
    this.#before = { holder: undefined, untilMs: 0 }
  }

  /** Resolves when all writes are done. */
  settled(): Promise<void> {
    return this.#writing
  }

  async #write(text: string): Promise<void> {
    const { disk, log } = this.#broker.host
    try {
      disk.mkdirSync(dirname(this.#path))
      await replaceFile(disk, this.#path, Buffer.from(text))
    } catch (error) {
      log.warn(
        { path: this.#path, error: messageOf(error) },
        'could not store which broker uses the name of this one',
      )
    }
  }

  #read(): { readonly holder: string | undefined; readonly untilMs: number } {
    const { host, role, settings } = this.#broker
    const text = readNewest(host.disk, this.#path, (content) => content.toString())?.value ?? ''
    this.#isThere = text !== ''
    // a broker that is a slave now does not compete with its master
    const [name, holder, brokerId = '0'] = text.trim().split(' ')
    const untilMs = host.clock.monoMs() + YIELD_MS
    const isSame = name === settings.brokerName && brokerId === String(role.brokerId)
    return isSame ? { holder, untilMs } : { holder: undefined, untilMs }
  }
}

/** Called when it has been decided that the broker of this store may use its name. */
export function forgetRefusal(disk: Disk, rootDir: string): void {
  const path = pathIn(rootDir)
  // the backup goes first, as it would be read if only the file were missing
  for (const each of [`${path}.bak`, path]) if (disk.statSync(each)) disk.unlinkSync(each)
}

function pathIn(rootDir: string): string {
  return `${rootDir}/ternmq/name-refused`
}
