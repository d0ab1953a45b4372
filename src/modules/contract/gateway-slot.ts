import { messageOf } from '../../base/errors.ts'
import type { Connection, Logger } from '../../base/host.ts'
import type { Gateway, GatewayContext, GatewayFactory } from './gateway.ts'

interface GatewaySlotParts {
  readonly log: Logger
  readonly title: string
  /** Whether the gateway itself delays responses until their commit (`Protocol.awaitsCommits`). */
  readonly awaitsCommits: boolean
  readonly load: () => Promise<GatewayFactory>
}

/** Holds a protocol's gateway for the broker's current role, and former gateways until they have drained. */
export class GatewaySlot {
  /** The current gateway. Undefined during a role change, and until a lazily loaded gateway is needed. */
  gateway: Gateway | undefined
  readonly #parts: GatewaySlotParts
  readonly #draining = new Map<Gateway, Promise<void>>()
  #context: GatewayContext | undefined
  #factory: GatewayFactory | undefined
  #loading: Promise<void> | undefined

  constructor(parts: GatewaySlotParts) {
    this.#parts = parts
  }

  /** Whether the broker's current role has a gateway, or can create one on demand. */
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

  /** Switches to a new broker role. Creates its gateway at once if the gateway's code is loaded. */
  beginRole(context: GatewayContext): void {
    void this.drain()
    this.#context = context
    this.gateway = this.#factory?.(context)
  }

  /** Creates a lazily loaded gateway now, and logs a failure. @param isAhead preload its code even without a role */
  async ensureGateway(isAhead = false): Promise<void> {
    if (this.gateway || (!this.#context && !isAhead)) return
    this.#loading ??= this.#createGateway()
    await this.#loading
  }

  /** Passes a connection to `gateway`, which must be set. */
  accept(connection: Connection): void {
    const access = this.#parts.awaitsCommits ? undefined : this.access
    this.gateway?.accept(access?.behindBarrier(connection) ?? connection)
  }

  /** Ends the broker's current role, and resolves when all gateways have drained. */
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

  async #createGateway(): Promise<void> {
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
