import type { Client, Driver } from '../../../gateways/drivers/driver.ts'
import { within } from '../../../harness/within.ts'
import { ROOT } from '../catalogue/supervisor.ts'
import { Stream } from './stream.ts'

const STEP_MS_MAX = 20_000

/** The drivers leave a link or a listener behind for each message. */
const STEPS_PER_CONNECTION = 8

/** Sends and receives numbered messages through the driver of a protocol, and takes the next address after a failure. */
export class QueueStream {
  readonly stream: Stream
  readonly #driver: Driver
  readonly #addresses: readonly string[]
  #client: Client | undefined
  #addressIndex = 0
  #stepCount = 0

  constructor(driver: Driver, addresses: readonly string[]) {
    this.#driver = driver
    this.#addresses = addresses
    this.stream = new Stream(driver.protocol, 'key', [driver.protocol])
  }

  /** Sends a message if all earlier ones have arrived, and receives one. */
  async step({ sends }: { sends: boolean }): Promise<void> {
    const { stream } = this
    const limited = <Result>(work: Promise<Result>) => within(STEP_MS_MAX, work, () => stream.name)
    const { length } = stream.failures
    try {
      const address = this.#addresses[this.#addressIndex % this.#addresses.length] ?? ''
      this.#client ??= await limited(this.#driver.connect(address, ROOT))
      const client = this.#client
      if (sends && !stream.missing()) await stream.send((n) => limited(client.send(stream.name, String(n))))
      if (stream.missing()) {
        const { ack, text } = await limited(client.receive(stream.name, stream.name))
        stream.received(stream.name, Number(text))
        await limited(ack())
      }
    } catch (error) {
      stream.failed(error)
    }
    const hasFailed = stream.failures.length > length
    if (hasFailed) this.#addressIndex++
    if (hasFailed || ++this.#stepCount % STEPS_PER_CONNECTION === 0) await this.close()
  }

  async close(): Promise<void> {
    await this.#client?.close()
    this.#client = undefined
  }
}
