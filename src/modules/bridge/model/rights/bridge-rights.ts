import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { nameOfLoginKey } from '../../../../auth/identity.ts'
import type { Policies } from '../../../../auth/policy.ts'
import { UNIFIED_RIGHTS } from '../../../../auth/roles.ts'
import { runToEnd } from '../../../../base/steps.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import { topicChange } from '../../../../broker/admin/definitions.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { MISSING_GRANTS_INFO, PENDING_DENIES_INFO } from '../../../../protocol/body/crossings.ts'
import type { UpgradeRequest } from '../../../../protocol/body/upgrade-obstacles.ts'
import { CLUSTER, ROLES_LEVEL } from '../../../../protocol/catalogue/cluster.ts'
import { PROTECTED_NAME } from '../../../../protocol/model/kafka-settings.ts'
import type { TopicRight } from '../../../amqp/model/types/clients.ts'
import { DEFAULT_VHOST } from '../../../amqp/model/types/definitions.ts'
import type { DenialTest } from '../../../amqp/model/types/vhost-extension.ts'
import { mqttModel } from '../../../mqtt/model/mqtt-model.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { MessageDenials } from './message-denials.ts'
import { MissingGrants } from './missing-grants.ts'

/**
 * The rule between protocols (docs/operations/rights.md#between-protocols): an explicit Deny follows the message, and a
 * missing grant limits only the crossing.
 */
export class BridgeRights {
  readonly missingGrants: MissingGrants
  readonly #broker: Broker
  readonly #access: TopicAccess
  readonly #denials: MessageDenials

  constructor(broker: Broker, access: TopicAccess) {
    this.missingGrants = new MissingGrants(broker.clock)
    this.#broker = broker
    this.#access = access
    this.#denials = new MessageDenials(access, broker.feature(mqttModel).devices)
  }

  /** False until the upgrade, so that no client loses messages while the members of a group are replaced. */
  get isInForce(): boolean {
    return this.#broker.store.features.state.level >= UNIFIED_RIGHTS.level
  }

  /** Whether a client without the permission for a topic may go on without that topic, instead of being refused. */
  bypasses(client: TopicRight, topic: string, action: 'Pub' | 'Sub'): boolean {
    return client.topicPermission(topic, action) === 'missing' && !this.#isProtected(topic)
  }

  denialTestFor(login: VhostLogin, action: 'read' | 'write'): DenialTest | undefined {
    return this.isInForce ? this.#denials.testFor(login, action) : undefined
  }

  isTopicDenied(policies: Policies, topic: string, ip: string): boolean {
    return this.isInForce && this.#denials.isTopicDenied(policies, topic, ip)
  }

  toolInfo(): [string, string][] {
    const missing = this.missingGrants.list((name) => this.#access.destination(name) !== undefined)
    const entries = {
      [MISSING_GRANTS_INFO]: missing.length > 0 ? JSON.stringify(missing) : '',
      [PENDING_DENIES_INFO]: this.#pendingDenies(),
    }
    return Object.entries(entries).filter(([, value]) => value !== '')
  }

  upgradeEffects(upgrade: UpgradeRequest): Record<string, string> {
    const pending = this.#bringsRule(upgrade) ? this.#pendingDenies() : ''
    return pending === '' ? {} : { [PENDING_DENIES_INFO]: pending }
  }

  /** Lets the existing topics keep their rule: clients without the permission cannot use their names. */
  async beforeUpgrade(upgrade: UpgradeRequest): Promise<void> {
    const { definitions, settings, topics } = this.#broker
    if (!settings.hasUsers || !this.#bringsRule(upgrade)) return
    const edits = [...topics.all()]
      .filter(
        ({ name }) =>
          this.#access.ordinaryTopic(name) && !definitions.topic(name).configs.has(PROTECTED_NAME),
      )
      .map(({ name }) =>
        topicChange(name, ({ configs }) => ({ configs: new Map(configs).set(PROTECTED_NAME, 'true') })),
      )
    await runToEnd(definitions.puttingTopics(edits))
  }

  #bringsRule({ isForTables, level }: UpgradeRequest): boolean {
    return !isForTables && level >= UNIFIED_RIGHTS.level && !this.isInForce
  }

  #isProtected(topic: string): boolean {
    const { catalogue } = this.#broker
    const isLocal = this.#access.ordinaryTopic(topic) !== undefined
    // Another group marks its topics in its own upgrade, and the catalogue's level is raised after the last one.
    if (!this.isInForce || (!isLocal && (catalogue.get(CLUSTER, '')?.level ?? 0) < ROLES_LEVEL)) return true
    return this.#access.settingsOf(topic).get(PROTECTED_NAME)?.toLowerCase() === 'true'
  }

  /** Names the consumers and MQTT sessions whose users have a Deny that does not follow the message yet. */
  #pendingDenies(): string {
    const { engine, sessions, vhosts } = this.#access.parts
    if (this.isInForce || !engine.isServing) return ''
    const queues = [...(vhosts.find(DEFAULT_VHOST)?.connections ?? [])]
      .filter(({ login }) => login && this.#denials.testFor(login, 'read'))
      .flatMap((connection) =>
        [...connection.channels()]
          .flatMap(({ consumers }) => consumers)
          .map(({ queue }) => `queue ${queue} of user ${connection.login?.name}`),
      )
    const denied = this.#broker.settings.hasUsers
      ? [...sessions.withPermit((each) => each.deniesSomeTopic)]
      : []
    const ofMqtt = denied.map(({ name, user }) => `MQTT session ${name} of user ${nameOfLoginKey(user)}`)
    return firstFew([...new Set(queues), ...ofMqtt]).join(', ')
  }
}
