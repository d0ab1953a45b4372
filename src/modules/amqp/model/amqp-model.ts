import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { QUEUE_RULES } from '../../../base/release.ts'
import type { UpgradeFeature } from '../../../broker/admin/upgrade-feature.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { DrainFeature } from '../../../cluster/drain/drain-feature.ts'
import { listSentence } from '../../../cluster/drain/sentences.ts'
import type { UpgradeRequest } from '../../../protocol/body/upgrade-obstacles.ts'
import { VhostDirectory } from './directory/vhost-directory.ts'
import { JMS_FEATURE, JmsState } from './jms/jms-state.ts'
import { findingRuleChanges } from './rule-changes.ts'
import { VirtualHosts } from './virtual-hosts.ts'

/** The polling for a starting broker's queues in an upgrade check. It must end before the command's 3 s timeout. */
const LOAD_POLLING = { pauseMs: 50, countMax: 40 } as const

/** A broker's virtual hosts, with their exchanges and bindings, and the JMS state. The queue engine has the queues. */
export class AmqpModel implements DrainFeature, UpgradeFeature {
  readonly vhosts: VirtualHosts
  readonly vhostDirectory: VhostDirectory
  readonly jms: JmsState
  readonly #broker: Broker

  constructor(broker: Broker) {
    const { clock, host, log, memory, queues: engine, scope, store } = broker
    this.#broker = broker
    this.vhosts = new VirtualHosts({
      clock,
      log,
      scope,
      engine,
      memory,
      random: host.random.fork('hosts'),
      useJms: () => store.features.use(JMS_FEATURE),
      useQueueRules: () => store.features.use(QUEUE_RULES),
    })
    this.jms = new JmsState(engine, store.features)
    this.vhostDirectory = new VhostDirectory({
      ...broker,
      log: new RateLimitedLog(log, clock),
      engine,
      vhosts: this.vhosts,
      random: host.random.fork('host ids'),
    })
    broker.addBefore(broker.catalogue, this.vhosts)
  }

  opened(): void {
    this.vhostDirectory.section.followTakeovers()
  }

  get restrictsAccess(): boolean {
    return this.#broker.store.features.state.used.includes('host-users')
  }

  blockingVhosts(): string[] {
    return this.vhostDirectory.unmovableVhosts()
  }

  vacate(): Promise<void> {
    return this.vhostDirectory.vacate()
  }

  remains(): string[] {
    return listSentence(
      'virtual hosts with queues or sessions',
      this.blockingVhosts(),
      'Empty and delete those',
    )
  }

  /** Lists how an upgrade changes existing queues. @throws MqError busy; refused if it would drop messages */
  async upgradeEffects({ isForTables, level }: UpgradeRequest): Promise<Record<string, string>> {
    const { queues, scope } = this.#broker
    if (isForTables || level < QUEUE_RULES.level || queues.allowsNewRules) return {}
    for (let left = LOAD_POLLING.countMax; left > 0 && !queues.isServing; left--)
      await scope.sleep(LOAD_POLLING.pauseMs)
    queues.checkServing()
    return { queueChanges: JSON.stringify(await scope.runner().run(findingRuleChanges(this.vhosts.all()))) }
  }
}

export const amqpModel: FeatureFactory<AmqpModel> = {
  name: 'amqp',
  create: (broker) => new AmqpModel(broker),
}
