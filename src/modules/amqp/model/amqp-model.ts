import { QUEUE_RULES } from '../../../base/release.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import type { UpgradeFeature } from '../../../broker/admin/upgrade-feature.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { DrainFeature } from '../../../cluster/drain/drain-feature.ts'
import { listed } from '../../../cluster/drain/sentences.ts'
import type { Upgrade } from '../../../protocol/body/upgrade-obstacles.ts'
import { HostDirectory } from './directory/host-directory.ts'
import { JMS, JmsState } from './jms/jms-state.ts'
import { findingRuleChanges } from './rule-changes.ts'
import { VirtualHosts } from './virtual-hosts.ts'

/** The wait for a broker that has just started. The command gives up after 3 s. */
const LOAD = { pauseMs: 50, countMax: 40 } as const

/** The virtual hosts with their exchanges and bindings, and the state of JMS. Their queues are those of the queue engine. */
export class AmqpModel implements DrainFeature, UpgradeFeature {
  readonly hosts: VirtualHosts
  readonly hostDirectory: HostDirectory
  readonly jms: JmsState
  readonly #broker: Broker

  constructor(broker: Broker) {
    const { clock, host, log, memory, queues: engine, scope, store } = broker
    this.#broker = broker
    this.hosts = new VirtualHosts({
      clock,
      log,
      scope,
      engine,
      memory,
      random: host.random.fork('hosts'),
      useJms: () => store.features.use(JMS),
      useQueueRules: () => store.features.use(QUEUE_RULES),
    })
    this.jms = new JmsState(engine, store.features)
    this.hostDirectory = new HostDirectory({
      ...broker,
      log: new SparseLog(log, clock),
      engine,
      hosts: this.hosts,
      random: host.random.fork('host ids'),
    })
    broker.addBefore(broker.catalogue, this.hosts)
  }

  get restrictsAccess(): boolean {
    return this.#broker.store.features.state.used.includes('host-users')
  }

  blockingVhosts(): string[] {
    return this.hostDirectory.blocking()
  }

  vacate(): Promise<void> {
    return this.hostDirectory.vacate()
  }

  remains(): string[] {
    return listed('virtual hosts with queues or sessions', this.blockingVhosts(), 'Empty and delete those')
  }

  /** @throws MqError busy; refused if the upgrade would drop messages */
  async upgradeEffects({ isForTables, level }: Upgrade): Promise<Record<string, string>> {
    const { queues, scope } = this.#broker
    if (isForTables || level < QUEUE_RULES.level || queues.allowsNewRules) return {}
    for (let left = LOAD.countMax; left > 0 && !queues.isServing; left--) await scope.sleep(LOAD.pauseMs)
    queues.checkServing()
    return { queueChanges: JSON.stringify(await scope.runner().run(findingRuleChanges(this.hosts.all()))) }
  }
}

export const amqpModel: FeatureFactory<AmqpModel> = {
  name: 'amqp',
  create: (broker) => new AmqpModel(broker),
}
