// The quiet clients, one for each protocol. They post `ready` after their first messages. At a
// message from the main thread they post their records.
import { once, setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { messageOf } from '#ternmq/base/errors.ts'
import { type Driver, WAIT_MS } from '../../test/gateways/drivers/driver.ts'
import { within } from '../../test/harness/within.ts'
import { type AllPorts, addressOf, DRIVERS } from '../peer/all-protocols.ts'
import { machineMs } from '../turns/turn-record.ts'
import { type QuietConnection, quietConnection } from './quiet-connections.ts'

export interface QuietRecord {
  readonly protocol: string
  /** The next number to send. */
  next: number
  /** The numbers that the broker has confirmed and not delivered. */
  readonly missing: Set<number>
  /** The beginning and the end of each request after the warm-up. See `machineMs`. */
  readonly requests: (readonly [beginMs: number, endMs: number])[]
  /** A client stops at its first failed request. */
  failure?: string
}

export interface QuietStart {
  readonly ports: AllPorts
  /** The records from before a restart. Clients then end as soon as they have received what is missing. */
  readonly earlier: readonly QuietRecord[] | undefined
}

const PAUSE_MS = 200
const WARM_STEPS = 5
/** Longer than a popped message stays invisible. */
const MISSING_MS_MAX = 45_000

const { earlier, ports }: QuietStart = workerData
let isOver = earlier !== undefined

class QuietClient {
  readonly record: QuietRecord
  readonly #driver: Driver
  #connection: QuietConnection | undefined

  constructor(driver: Driver) {
    const { protocol } = driver
    const { missing = new Set<number>(), next = 0 } =
      earlier?.find((each) => each.protocol === protocol) ?? {}
    this.record = { protocol, next, missing, requests: [] }
    this.#driver = driver
  }

  warmUp(): Promise<void> {
    return this.#untilFailure(async () => {
      const connecting = quietConnection(this.#driver, addressOf(ports, this.record.protocol), !earlier)
      this.#connection = await this.#request('connect', connecting)
      for (let step = 0; step < WARM_STEPS; step++) await this.#step()
      this.record.requests.length = 0
    })
  }

  run(): Promise<void> {
    return this.#untilFailure(async () => {
      const endMs = machineMs() + MISSING_MS_MAX
      while (!isOver || (earlier && this.record.missing.size > 0 && machineMs() < endMs)) {
        await sleep(PAUSE_MS * (0.5 + Math.random()))
        await this.#step()
      }
      // this message must survive the restart
      if (!earlier) await this.#send()
    })
  }

  async #untilFailure(work: () => Promise<void>): Promise<void> {
    try {
      if (this.record.failure === undefined) await work()
    } catch (error) {
      this.record.failure = `${this.record.protocol}: ${messageOf(error)}`
    }
  }

  async #step(): Promise<void> {
    const number = await this.#send()
    while (this.#connection && this.record.missing.has(number)) {
      const message = await this.#request('receive', this.#connection.receive())
      this.record.missing.delete(Number(message.text))
      await this.#request('acknowledge', message.ack(), false)
    }
  }

  async #send(): Promise<number> {
    const number = this.record.next++
    if (this.#connection) await this.#request('send', this.#connection.send(String(number)))
    this.record.missing.add(number)
    return number
  }

  async #request<Result>(what: string, work: Promise<Result>, isTimed = true): Promise<Result> {
    const beginMs = machineMs()
    try {
      return await within(WAIT_MS, work, () => 'the broker')
    } catch (cause) {
      throw new Error(`${what}: ${messageOf(cause)}`, { cause })
    } finally {
      if (isTimed) this.record.requests.push([beginMs, machineMs()])
    }
  }
}

if (parentPort) {
  // a driver adds listeners for each message of a connection
  setMaxListeners(0)
  const ended = once(parentPort, 'message').then(() => {
    isOver = true
  })
  const clients = DRIVERS.map((driver) => new QuietClient(driver))
  await Promise.all(clients.map((client) => client.warmUp()))
  parentPort.postMessage('ready')
  await Promise.all([ended, ...clients.map((client) => client.run())])
  parentPort.postMessage(clients.map(({ record }) => record))
}
