import { messageOf } from '../../base/errors.ts'
import type { Connection, Logger } from '../../base/host.ts'
import type { Gateway, GatewayContext, GatewayFactory } from './gateway.ts'

interface Parts {
  readonly log: Logger
  readonly title: string
  /** See `Protocol`. */
  readonly awaitsCommits: boolean
  readonly load: () => Promise<GatewayFactory>
}

/** Holds the gateway of one protocol for the present role, and those of former roles until they have drained. */
export class GatewaySlot {
  /** Undefined between two roles, and until a lazy gateway is needed. */
  gateway: Gateway | undefined
  readonly #parts: Parts
  readonly #draining = new Map<Gateway, Promise<void>>()
  #context: GatewayContext | undefined
  #factory: GatewayFactory | undefined
  #loading: Promise<void> | undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether the present role has a gateway, or gets one on demand. */
  get hasRole(): boolean {
    return this.#context !== undefined
  }

  get access(): GatewayContext['access'] | undefined {
    return this.#context?.access
  }

  get isDrained(): boolean {
    return this.#draining.size === 0
  }

  async load(): Promise<void> {
    this.#factory ??= await this.#parts.load()
  }

  /** Begins a role. Its gateway is created at once if the code is loaded. */
  serve(context: GatewayContext): void {
    void this.drain()
    this.#context = context
    this.gateway = this.#factory?.(context)
  }

  /** See `PortState.demand`. A failure is logged. */
  async demand(isAhead = false): Promise<void> {
    if (this.gateway || (!this.#context && !isAhead)) return
    this.#loading ??= this.#create()
    await this.#loading
  }

  /** Passes a connection to `gateway`, which must be set. */
  accept(connection: Connection): void {
    const access = this.#parts.awaitsCommits ? undefined : this.access
    this.gateway?.accept(access?.behindBarrier(connection) ?? connection)
  }

  /** Ends the present role, and resolves when all gateways have drained. */
  async drain(): Promise<void> {
    const gateway = this.#endRole()
    if (gateway)
      this.#draining.set(
        gateway,
        gateway.drain().then(() => void this.#draining.delete(gateway)),
      )
    await Promise.all(this.#draining.values())
  }

  abort(): void {
    for (const gateway of [this.#endRole(), ...this.#draining.keys()]) gateway?.abort()
  }

  #endRole(): Gateway | undefined {
    const { gateway } = this
    this.gateway = undefined
    this.#context = undefined
    return gateway
  }

  async #create(): Promise<void> {
    const { log, title } = this.#parts
    try {
      await this.load()
      if (this.#context) this.gateway ??= this.#factory?.(this.#context)
    } catch (error) {
      log.error(
        { error: messageOf(error) },
        `could not load the code for ${title}. The next client causes another attempt`,
      )
    }
    this.#loading = undefined
  }
}
