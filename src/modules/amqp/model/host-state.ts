import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Clock, Logger, Random } from '../../../base/host.ts'
import { forEachInSteps, type StepJobs } from '../../../base/steps.ts'
import type { QueueEngine } from '../../../broker/queues/queue-engine.ts'
import { bindingBytesOf, exchangeBytesOf, HOST_BYTES, policyBytesOf } from './estimates.ts'
import type { HostTraffic } from './host-traffic.ts'
import type { MessageFormats } from './message-formats.ts'
import type { QueueRates } from './queue-rates.ts'
import { BindingGraph, bindingOf, rowOf } from './routing/binding-graph.ts'
import { itemsOf } from './routing/few.ts'
import { RuleBook } from './rules/rule-book.ts'
import type { Change, PolicyKind } from './types/change.ts'
import type { ExchangeDefinition, HostSettings, Policy } from './types/definitions.ts'
import { HostError } from './types/host-error.ts'
import type { HostExtension } from './types/host-extension.ts'
import { isEqual, NO_FIELDS } from './types/table.ts'

export const DEFAULT_SETTINGS: HostSettings = {
  description: '',
  tags: [],
  defaultQueueType: 'classic',
  limits: {},
}

const BUILT_IN: readonly ExchangeDefinition[] = Object.entries({
  '': 'direct',
  'amq.direct': 'direct',
  'amq.fanout': 'fanout',
  'amq.headers': 'headers',
  'amq.match': 'headers',
  'amq.rabbitmq.trace': 'topic',
  'amq.topic': 'topic',
}).map(([name, type]) => ({
  name,
  type,
  isDurable: true,
  isAutoDelete: false,
  isInternal: name === 'amq.rabbitmq.trace',
  arguments: NO_FIELDS,
}))

/** What all virtual hosts share. */
export interface HostParts {
  readonly engine: QueueEngine
  readonly memory: HeapBudget
  /** Estimates for all hosts, without their queues. */
  readonly bytes: { definitions: number; bindings: number }
  readonly formats: MessageFormats
  readonly rates: QueueRates
  readonly traffic: HostTraffic
  readonly clock: Clock
  readonly log: Logger
  readonly random: Random
  /** They are given up when the engine loads its state again. */
  readonly jobs: StepJobs
  /** Called if an exchange loses its last binding in the background. */
  emptied(host: string, exchange: string): void
  /** Called before a setting of JMS is stored. @throws MqError below its feature level */
  useJms(): void
  /** The same for a setting that 0.12.0 would ignore or misread. */
  useQueueRules(): void
  extension(): HostExtension | undefined
  /** Adds a change to the journal, and applies it. */
  record(host: string, change: Change): void
}

/** The durable definitions of a virtual host, except its queues. Only `apply` changes them, also at the leader. */
export class HostState {
  readonly name: string
  readonly parts: HostParts
  readonly graph: BindingGraph
  readonly rules: RuleBook
  /** Has copies, because the counts of messages are kept by object. */
  readonly #exchanges = new Map(BUILT_IN.map((exchange) => [exchange.name, { ...exchange }]))
  readonly exchanges: ReadonlyMap<string, ExchangeDefinition> = this.#exchanges
  settings = DEFAULT_SETTINGS
  /** Empty unless the catalogue has placed the host here. */
  id = ''
  /** Set when the host is deleted, or when the engine loads its state again. */
  isVoid = false
  #bytes = 0

  constructor(name: string, parts: HostParts) {
    this.name = name
    this.parts = parts
    this.rules = new RuleBook(parts.log, parts.engine, () => this.settings)
    this.graph = new BindingGraph({
      changed: (link, isAdded) => {
        parts.bytes.bindings += (isAdded ? 1 : -1) * bindingBytesOf(link.key, link.argumentsText)
        parts.extension()?.bindingChanged(name, bindingOf(link), isAdded)
      },
      emptied: (source) => this.isVoid || parts.emptied(name, source),
      inBackground: (steps) => void parts.jobs.run(steps),
    })
    this.#count(HOST_BYTES)
  }

  /** Whether it has only what each new host has. */
  get isPlain(): boolean {
    const [item] = this.items()
    return !item && this.id === '' && isEqual(this.settings, DEFAULT_SETTINGS)
  }

  forgetId(): void {
    if (this.id !== '') this.record(['+id', ''])
  }

  /** Returns a limit of the settings, or infinity. */
  limitOf(name: 'max-connections' | 'max-queues'): number {
    const limit = this.settings.limits[name] ?? -1
    return limit < 0 ? Number.POSITIVE_INFINITY : limit
  }

  checkExists(): void {
    if (this.isVoid) throw new HostError('notFound', `vhost ${this.name} not found`)
  }

  record(change: Change): void {
    this.checkExists()
    this.parts.record(this.name, change)
  }

  apply(change: Change): void {
    const { graph } = this
    switch (change[0]) {
      case '+host': {
        const changesRules = this.settings.lacksDeliveryLimit !== change[1].lacksDeliveryLimit
        this.settings = change[1]
        if (changesRules) this.#refreshRules()
        break
      }
      case '+id':
        this.id = change[1]
        break
      case '-host':
        void this.parts.jobs.run(forEachInSteps(graph.all(), (link) => graph.remove([link])))
        this.#count(-this.#bytes)
        this.isVoid = true
        break
      case '+exchange':
        this.#count(exchangeBytesOf(change[1]) - exchangeBytesOf(this.#exchanges.get(change[1].name)))
        this.#exchanges.set(change[1].name, change[1])
        break
      case '-exchange':
        this.#count(-exchangeBytesOf(this.#exchanges.get(change[1])))
        this.#exchanges.delete(change[1])
        // `removeTo` must count the same bindings as `sourcesOf`, with those of the exchange to itself
        graph.removeTo('exchange', change[1])
        graph.removeFrom(change[1])
        break
      case '-queue':
        graph.removeTo('queue', change[1])
        break
      case '+binding':
        graph.add(change[1])
        break
      case '-binding':
        graph.remove(itemsOf(graph.find(change[1])))
        break
      case '+policy':
      case '-policy':
        if (change[0] === '+policy') this.#setPolicy(change[1], change[2].name, change[2])
        else this.#setPolicy(change[1], change[2], undefined)
        this.#refreshRules()
    }
  }

  #refreshRules(): void {
    this.rules.refresh()
    this.parts.engine.refreshRules()
  }

  *restate(): Iterable<Change> {
    yield ['+host', this.settings]
    if (this.id !== '') yield ['+id', this.id]
    yield* this.items()
  }

  *items(): Iterable<Change> {
    for (const kind of ['policy', 'operatorPolicy'] as const)
      for (const policy of this.rules.lists[kind].all()) yield ['+policy', kind, policy]
    for (const exchange of this.#exchanges.values())
      if (!BUILT_IN.some(({ name }) => name === exchange.name)) yield ['+exchange', exchange]
    for (const link of this.graph.all()) yield ['+binding', rowOf(link)]
  }

  #setPolicy(kind: PolicyKind, name: string, policy: Policy | undefined): void {
    const list = this.rules.lists[kind]
    this.#count(policyBytesOf(policy) - policyBytesOf(list.find(name)))
    if (policy) list.put(policy)
    else list.delete(name)
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    this.parts.bytes.definitions += bytes
  }
}
