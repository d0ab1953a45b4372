import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '#ternmq/base/errors.ts'
import { eventually } from '../harness/eventually.ts'
import type { Site } from './group.ts'
import { type Link, LOAD_CLIENTS, type LoadClient } from './load-clients.ts'
import { allows } from './samples/sample.ts'

const SEND_PAUSE_MS = 100
const RECONNECT_PAUSE_MS = 200
const PROGRESS_COUNT = 5

interface Source {
  site(): Promise<Site>
}

let flowCount = 0

/** Sends numbered messages with each protocol that the level allows, and consumes them. */
export class Load {
  readonly #flows: readonly Flow[]

  private constructor(flows: readonly Flow[]) {
    this.#flows = flows
  }

  /** @param via the group to whose ports the clients connect. Default: `home`, which gets the queues */
  static async start(home: Source, level: number, via = home): Promise<Load> {
    const site = await home.site()
    const clients = LOAD_CLIENTS.filter((client) => allows(site, level, client))
    const load = new Load(await Promise.all(clients.map((client) => Flow.start(client, site, via))))
    await load.progress()
    return load
  }

  /** Waits until each protocol has got more acknowledgements. */
  async progress(): Promise<void> {
    await Promise.all(this.#flows.map((flow) => flow.progress()))
  }

  /**
   * Stops when the consumers have each acknowledged message.
   * @returns a summary
   */
  async finish(): Promise<string> {
    const counts = await Promise.all(this.#flows.map((flow) => flow.finish()))
    return `acknowledged and consumed: ${counts.join(', ')}`
  }

  /** Checks that the topics have each acknowledged message at the place that its send returned. */
  async checkStored(site: Site): Promise<void> {
    await Promise.all(this.#flows.map((flow) => flow.checkStored(site)))
  }
}

/** The messages of one protocol, each as its body and its place. */
class Flow {
  readonly #client: LoadClient
  readonly #name: string
  readonly #acknowledged: string[] = []
  readonly #consumed = new Set<string>()
  #running: Promise<void> | undefined
  #sentCount = 0
  #readerCount = 0
  #isSending = false
  /** Nothing more is sent, but the consumer continues. */
  #isEnding = false
  #isStopped = false
  #lastError = 'none'

  private constructor(client: LoadClient, name: string) {
    this.#client = client
    this.#name = name
  }

  static async start(client: LoadClient, site: Site, via: Source): Promise<Flow> {
    const flow = new Flow(client, `load${flowCount++}`)
    await client.create(site, flow.#name)
    flow.#running = flow.#run(via, site.t.signal)
    return flow
  }

  async progress(): Promise<void> {
    const wanted = this.#acknowledged.length + PROGRESS_COUNT
    await eventually(() => assert.ok(this.#acknowledged.length >= wanted, `last error: ${this.#lastError}`), {
      what: `acknowledgements for ${this.#client.about}`,
    })
  }

  async finish(): Promise<string> {
    // only a send notices that the link has failed
    await this.progress()
    this.#isEnding = true
    await this.#expectAll(this.#consumed).finally(() => {
      this.#isStopped = true
    })
    await this.#running
    return `${this.#acknowledged.length} of ${this.#sentCount} by ${this.#client.about}`
  }

  async checkStored(site: Site): Promise<void> {
    if (!this.#client.keepsMessages) return
    const found = new Set<string>()
    const link = await eventually(() => this.#connect(site, `reader${this.#readerCount++}`, found))
    await this.#expectAll(found).finally(() => link.close())
  }

  #expectAll(found: ReadonlySet<string>): Promise<void> {
    const check = (): void => {
      const missing = this.#acknowledged.filter((each) => !found.has(each))
      assert.equal(missing.length, 0, `missing: ${missing.slice(0, 10)}. Last error: ${this.#lastError}`)
      assert.ok(!this.#isSending, 'a send has not ended')
    }
    return eventually(check, { what: `the messages of ${this.#client.about}` })
  }

  #connect(site: Site, group: string, found: Set<string>): Promise<Link> {
    const name = this.#name
    const onMessage = (body: string, place: string): void => void found.add(`${body}@${place}`)
    return this.#client.connect(site, { name, group: `${name}-${group}`, onMessage })
  }

  async #run(via: Source, signal: AbortSignal): Promise<void> {
    const isRunning = (): boolean => !this.#isStopped && !signal.aborted
    const note = (error: unknown): void => {
      this.#lastError = messageOf(error)
    }
    while (isRunning()) {
      let link: Link | undefined
      try {
        link = await this.#connect(await via.site(), 'billing', this.#consumed)
        for (; isRunning(); await pause(SEND_PAUSE_MS)) if (!this.#isEnding) await this.#send(link)
      } catch (error) {
        // links fail while a broker restarts
        note(error)
        await pause(RECONNECT_PAUSE_MS)
      }
      await link?.close().catch(note)
    }
  }

  async #send(link: Link): Promise<void> {
    const body = String(this.#sentCount++)
    this.#isSending = true
    try {
      const place = await link.send(body)
      if (place !== false) this.#acknowledged.push(`${body}@${place}`)
    } finally {
      this.#isSending = false
    }
  }
}
