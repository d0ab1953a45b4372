import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Clock, Logger, Random } from '../../../base/host.ts'
import { forEachInSteps, type StepJobs } from '../../../base/steps.ts'
import type { QueueEngine } from '../../../broker/queues/queue-engine.ts'
import { bindingBytesOf, exchangeBytesOf, policyBytesOf, VHOST_BYTES } from './estimates.ts'
import type { MessageFormats } from './message-formats.ts'
import type { QueueRates } from './queue-rates.ts'
import { BindingGraph, bindingOf, rowOf } from './routing/binding-graph.ts'
import { itemsOf } from './routing/small-set.ts'
import { PolicyResolver } from './rules/policy-resolver.ts'
import type { Change, PolicyKind } from './types/change.ts'
import type { ExchangeDefinition, Policy, VhostSettings } from './types/definitions.ts'
import { isEqual, NO_FIELDS } from './types/table.ts'
import { HostError } from './types/vhost-error.ts'
import type { VhostExtension } from './types/vhost-extension.ts'
import type { VhostTraffic } from './vhost-traffic.ts'

export const DEFAULT_SETTINGS: VhostSettings = {
  description: '',
  tags: [],
  defaultQueueType: 'classic',
  limits: {},
}

const BUILT_IN_EXCHANGES: readonly ExchangeDefinition[] = Object.entries({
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
export interface VhostParts {
  readonly engine: QueueEngine
  readonly memory: HeapBudget
  /** The estimated memory of all virtual hosts, without their queues. */
  readonly bytes: { definitions: number; bindings: number }
  readonly formats: MessageFormats
  readonly rates: QueueRates
  readonly traffic: VhostTraffic
  readonly clock: Clock
  readonly log: Logger
  readonly random: Random
  /** Background jobs, which are cancelled when the queue engine reloads its state. */
  readonly jobs: StepJobs
  /** Called when background cleanup removes an exchange's last binding. */
  emptied(host: string, exchange: string): void
  /** Called before a JMS setting is stored. @throws MqError if the feature level is too low */
  useJms(): void
  /** Called before storing a queue setting that needs the feature `queue-rules`. Throws if the level is too low. */
  useQueueRules(): void
  extension(): VhostExtension | undefined
  /** Adds a change to the journal, and applies it. */
  record(host: string, change: Change): void
}

/** A virtual host's durable definitions, except queues. Only `apply` changes them, even on the leader. */
export class VhostState {
  readonly name: string
  readonly parts: VhostParts
  readonly graph: BindingGraph
  readonly rules: PolicyResolver
  /** The exchanges by name. The built-in ones are copied, because message counters are keyed by the object. */
  readonly #exchanges = new Map(BUILT_IN_EXCHANGES.map((exchange) => [exchange.name, { ...exchange }]))
  readonly exchanges: ReadonlyMap<string, ExchangeDefinition> = this.#exchanges
  settings = DEFAULT_SETTINGS
  /** The id of the virtual host's catalogue entry. Empty unless the catalogue has placed it in this group. */
  id = ''
  /** Set when this state is obsolete: the virtual host was deleted, or the queue engine has reloaded. */
  isObsolete = false
  #memoryBytes = 0

  constructor(name: string, parts: VhostParts) {
    this.name = name
    this.parts = parts
    this.rules = new PolicyResolver(parts.log, parts.engine, () => this.settings)
    this.graph = new BindingGraph({
      changed: (link, isAdded) => {
        parts.bytes.bindings += (isAdded ? 1 : -1) * bindingBytesOf(link.key, link.argumentsText)
        parts.extension()?.bindingChanged(name, bindingOf(link), isAdded)
      },
      emptied: (source) => this.isObsolete || parts.emptied(name, source),
      inBackground: (steps) => void parts.jobs.run(steps),
    })
    this.#addMemoryBytes(VHOST_BYTES)
  }

  /** Whether the virtual host has only the default settings and built-in exchanges. */
  get isUnmodified(): boolean {
    const [item] = this.items()
    return !item && this.id === '' && isEqual(this.settings, DEFAULT_SETTINGS)
  }

  forgetId(): void {
    if (this.id !== '') this.record(['+id', ''])
  }

  /** Returns a configured limit, or infinity if it is not set. */
  limitOf(name: 'max-connections' | 'max-queues'): number {
    const limit = this.settings.limits[name] ?? -1
    return limit < 0 ? Number.POSITIVE_INFINITY : limit
  }

  checkExists(): void {
    if (this.isObsolete) throw new HostError('notFound', `vhost ${this.name} not found`)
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
        this.#addMemoryBytes(-this.#memoryBytes)
        this.isObsolete = true
        break
      case '+exchange':
        this.#addMemoryBytes(
          exchangeBytesOf(change[1]) - exchangeBytesOf(this.#exchanges.get(change[1].name)),
        )
        this.#exchanges.set(change[1].name, change[1])
        break
      case '-exchange':
        this.#addMemoryBytes(-exchangeBytesOf(this.#exchanges.get(change[1])))
        this.#exchanges.delete(change[1])
        // Call `removeTo` first: it must count the same bindings as `sourcesOf`, including self-bindings.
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

  *checkpointChanges(): Iterable<Change> {
    yield ['+host', this.settings]
    if (this.id !== '') yield ['+id', this.id]
    yield* this.items()
  }

  *items(): Iterable<Change> {
    for (const kind of ['policy', 'operatorPolicy'] as const)
      for (const policy of this.rules.lists[kind].all()) yield ['+policy', kind, policy]
    for (const exchange of this.#exchanges.values())
      if (!BUILT_IN_EXCHANGES.some(({ name }) => name === exchange.name)) yield ['+exchange', exchange]
    for (const link of this.graph.all()) yield ['+binding', rowOf(link)]
  }

  #setPolicy(kind: PolicyKind, name: string, policy: Policy | undefined): void {
    const list = this.rules.lists[kind]
    this.#addMemoryBytes(policyBytesOf(policy) - policyBytesOf(list.find(name)))
    if (policy) list.put(policy)
    else list.delete(name)
  }

  #addMemoryBytes(bytes: number): void {
    this.#memoryBytes += bytes
    this.parts.bytes.definitions += bytes
  }
}
