import { messageOf } from '../../base/errors.ts'
import type { Siblings } from '../../base/host.ts'
import type { BrokerUpdate } from './supervisor-messages.ts'
import { System, type SystemOptions } from './system.ts'

/** Holds a process's NameServer and broker (`System`), and applies the supervisor's updates to them. */
export class ProcessServers {
  system: System
  readonly siblings: { readonly secret: string; ports: readonly number[] }
  #options: SystemOptions
  #isClosed = false

  /** @throws MqError badSetting when a certificate or key is invalid */
  constructor(options: SystemOptions & { readonly siblings: Siblings }) {
    this.siblings = { ...options.siblings }
    this.#options = { ...options, siblings: this.siblings }
    this.system = new System(this.#options)
  }

  update({
    laterPorts = {},
    morePorts = {},
    settings,
    siblingPorts = this.siblings.ports,
  }: Partial<BrokerUpdate>): void {
    Object.assign(this.#options.config.values, settings)
    this.siblings.ports = siblingPorts
    const { listeners } = this.system
    if (!listeners) return
    listeners.laterPorts = laterPorts
    void listeners.listenAlso(morePorts)
  }

  /** Stops the broker for good, and restarts the NameServer, which was using the broker's user accounts. */
  async retireBroker(): Promise<void> {
    const { config, hasBroker, onFailed } = this.#options
    if (!hasBroker) return
    this.#options = { ...this.#options, hasBroker: false }
    Object.assign(config.values, { namesrvPort: this.system.namesrvEndpoint?.port })
    try {
      await this.system.close()
      if (this.#isClosed) return
      this.system = new System(this.#options)
      await this.system.start()
    } catch (error) {
      if (!this.#isClosed) onFailed?.(`the NameServer could not start again: ${messageOf(error)}`)
    }
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.system.close()
  }
}
