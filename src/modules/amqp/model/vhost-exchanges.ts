import { pushAll } from '../../../base/lists.ts'
import { exchangeBytesOf } from './estimates.ts'
import { routingOf } from './routing/exchange-types.ts'
import { checkEquivalent, checkExchangeArgument, checkNewName, storedText } from './rules/value-checks.ts'
import { type AppliedPolicies, DELAYED_TYPE, type ExchangeDefinition } from './types/definitions.ts'
import { type Table, tableOf } from './types/table.ts'
import { HostError, invalidRequest, titleOf } from './types/vhost-error.ts'
import type { VhostState } from './vhost-state.ts'

const COMPARED_FIELDS = ['type', 'durable', 'auto_delete', 'internal', 'alternate-exchange']

export function refuseDefaultExchange(exchange: string): void {
  if (exchange === '') throw new HostError('accessRefused', 'operation not permitted on the default exchange')
}

/** The exchanges of a virtual host. The default exchange has the empty name. */
export class VhostExchanges {
  readonly #state: VhostState

  constructor(state: VhostState) {
    this.#state = state
  }

  get count(): number {
    return this.#state.exchanges.size
  }

  all(): Iterable<ExchangeDefinition> {
    return this.#state.exchanges.values()
  }

  find(name: string): ExchangeDefinition | undefined {
    return this.#state.exchanges.get(name)
  }

  get(name: string): ExchangeDefinition {
    const exchange = this.find(name)
    if (!exchange) throw new HostError('notFound', `no ${this.#titleOf(name)}`)
    return exchange
  }

  policiesOf(exchange: ExchangeDefinition): AppliedPolicies {
    return this.#state.rules.policiesOf(exchange)
  }

  /** Declares an exchange. @returns whether it is new */
  declare(given: ExchangeDefinition, user?: string): boolean {
    const { isAutoDelete, isDurable, isInternal, name, type } = given
    const { extension, log } = this.#state.parts
    if (type === DELAYED_TYPE && !extension()) throw invalidRequest(`unknown exchange type '${type}'`)
    const routing = routingOf(given)
    refuseDefaultExchange(name)
    this.#finishAutoDelete(name)
    const current = this.find(name)
    if (current) {
      checkEquivalent(this.#titleOf(name), COMPARED_FIELDS, {
        received: fieldsOf(given),
        current: fieldsOf(current),
      })
      return false
    }
    checkNewName('exchange', name)
    checkExchangeArgument(this.#titleOf(name), given.arguments, 'alternate-exchange')
    routing.checkArguments?.(given.arguments)
    const table = tableOf(storedText(given.arguments))
    const exchange = { name, type, isDurable, isAutoDelete, isInternal, arguments: table }
    this.#state.parts.memory.admit('definitions', exchangeBytesOf(exchange), { user })
    this.#state.record(['+exchange', exchange])
    const used = [
      'alternate-exchange',
      type === DELAYED_TYPE && 'x-delayed-type',
      ...(routing.argumentNames ?? []),
    ]
    const settings = Object.keys(table).filter((each) => !used.includes(each))
    if (settings.length > 0)
      log.warn(
        { vhost: this.#state.name, exchange: name, settings },
        'some exchange arguments have no effect',
      )
    return true
  }

  /** Deletes an exchange. A missing exchange is not an error. */
  delete(name: string, { ifUnused }: { readonly ifUnused?: boolean } = {}): void {
    refuseDefaultExchange(name)
    if (name.startsWith('amq.'))
      throw new HostError('accessRefused', `deletion of system ${this.#titleOf(name)} not allowed`)
    if (ifUnused && this.#state.graph.isBound(name)) throw invalidRequest(`${this.#titleOf(name)} in use`)
    const exchange = this.find(name)
    if (exchange) this.autoDeleteIfUnbound(this.#remove(exchange))
  }

  /** Called with exchanges that have lost bindings. Deletes the auto-delete ones that have none left. */
  autoDeleteIfUnbound(sources: readonly string[]): void {
    const names = [...sources]
    for (const name of names) {
      const exchange = this.find(name)
      if (exchange?.isAutoDelete && !this.#state.graph.source(name)) pushAll(names, this.#remove(exchange))
    }
  }

  /** Completes a pending auto-delete now, so that it cannot remove the exchange after a new declaration. */
  #finishAutoDelete(name: string): void {
    const [exchange, { graph }] = [this.find(name), this.#state]
    if (exchange?.isAutoDelete && graph.source(name) && !graph.isBound(name))
      this.autoDeleteIfUnbound(this.#remove(exchange))
  }

  /** Deletes an exchange. @returns the exchanges that had bindings to it */
  #remove(exchange: ExchangeDefinition): string[] {
    const sources = this.#state.graph.sourcesOf('exchange', exchange.name) ?? []
    this.#state.record(['-exchange', exchange.name])
    this.#state.parts.extension()?.exchangeDeleted(this.#state.name, exchange)
    return sources
  }

  #titleOf(name: string): string {
    return titleOf('exchange', name, this.#state.name)
  }
}

function fieldsOf({
  arguments: table,
  isAutoDelete,
  isDurable,
  isInternal,
  type,
}: ExchangeDefinition): Table {
  return { ...table, type, durable: isDurable, auto_delete: isAutoDelete, internal: isInternal }
}
