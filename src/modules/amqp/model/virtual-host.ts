import { ReadFilter } from './access/read-filter.ts'
import type { VhostConnection } from './types/clients.ts'
import type { VhostSettings } from './types/definitions.ts'
import { HostError } from './types/vhost-error.ts'
import { VhostBindings } from './vhost-bindings.ts'
import { VhostExchanges } from './vhost-exchanges.ts'
import { VhostPolicies } from './vhost-policies.ts'
import { VhostPublisher } from './vhost-publisher.ts'
import { VhostQueues } from './vhost-queues.ts'
import type { VhostState } from './vhost-state.ts'

/**
 * A namespace of queues, exchanges and policies. Operations check no permissions, and throw `HostError` or queue
 * engine errors. A change is visible at once, and durable after `QueueEngine.whenStored`.
 */
export class VirtualHost {
  readonly name: string
  /** Internal state, only for use within this folder. */
  readonly state: VhostState
  readonly queues: VhostQueues
  readonly exchanges: VhostExchanges
  readonly bindings: VhostBindings
  readonly policies: VhostPolicies
  readonly operatorPolicies: VhostPolicies
  readonly publisher: VhostPublisher
  readonly #connections = new Set<VhostConnection>()
  readonly connections: ReadonlySet<VhostConnection> = this.#connections

  constructor(state: VhostState, policiesChanged: () => void) {
    this.name = state.name
    this.state = state
    this.queues = new VhostQueues(state)
    this.exchanges = new VhostExchanges(state)
    this.bindings = new VhostBindings(state, this.exchanges, this.queues)
    this.policies = new VhostPolicies(state, 'policy', policiesChanged)
    this.operatorPolicies = new VhostPolicies(state, 'operatorPolicy', policiesChanged)
    this.publisher = new VhostPublisher(state, this.exchanges)
  }

  get settings(): VhostSettings {
    return this.state.settings
  }

  connect(connection: VhostConnection): void {
    const limit = this.state.limitOf('max-connections')
    if (this.#connections.size >= limit)
      throw new HostError(
        'notAllowed',
        `access to vhost '${this.name}' refused: connection limit (${limit}) is reached`,
      )
    this.#connections.add(connection)
  }

  /** Removes a connection and deletes its exclusive queues. @returns a promise if that needs several turns */
  disconnect(connection: VhostConnection): Promise<void> | undefined {
    this.#connections.delete(connection)
    return this.queues.deleteOwned(connection)
  }

  newReadFilter(): ReadFilter {
    return new ReadFilter(this.state.parts, this.name)
  }
}
