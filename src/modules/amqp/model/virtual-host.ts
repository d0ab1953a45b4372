import { HostBindings } from './host-bindings.ts'
import { HostExchanges } from './host-exchanges.ts'
import { HostPolicies } from './host-policies.ts'
import { HostPublisher } from './host-publisher.ts'
import { HostQueues } from './host-queues.ts'
import type { HostState } from './host-state.ts'
import type { HostConnection } from './types/clients.ts'
import type { HostSettings } from './types/definitions.ts'
import { HostError } from './types/host-error.ts'

/**
 * A namespace of queues, exchanges and policies. Operations throw `HostError` or the errors of the engine, and
 * check no permissions. A change is visible at once, and durable after `QueueEngine.whenStored`.
 */
export class VirtualHost {
  readonly name: string
  /** Only for the code of this folder. */
  readonly state: HostState
  readonly queues: HostQueues
  readonly exchanges: HostExchanges
  readonly bindings: HostBindings
  readonly policies: HostPolicies
  readonly operatorPolicies: HostPolicies
  readonly publisher: HostPublisher
  readonly #connections = new Set<HostConnection>()
  readonly connections: ReadonlySet<HostConnection> = this.#connections

  constructor(state: HostState, policiesChanged: () => void) {
    this.name = state.name
    this.state = state
    this.queues = new HostQueues(state)
    this.exchanges = new HostExchanges(state)
    this.bindings = new HostBindings(state, this.exchanges, this.queues)
    this.policies = new HostPolicies(state, 'policy', policiesChanged)
    this.operatorPolicies = new HostPolicies(state, 'operatorPolicy', policiesChanged)
    this.publisher = new HostPublisher(state, this.exchanges)
  }

  get settings(): HostSettings {
    return this.state.settings
  }

  connect(connection: HostConnection): void {
    const limit = this.state.limitOf('max-connections')
    if (this.#connections.size >= limit)
      throw new HostError(
        'notAllowed',
        `access to vhost '${this.name}' refused: connection limit (${limit}) is reached`,
      )
    this.#connections.add(connection)
  }

  /** Also deletes the exclusive queues of the connection. @returns a promise if that needs several turns */
  disconnect(connection: HostConnection): Promise<void> | undefined {
    this.#connections.delete(connection)
    return this.queues.deleteOwned(connection)
  }
}
