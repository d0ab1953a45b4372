import type { VhostAccounts } from '../../../auth/vhost-accounts.ts'
import type { Connection } from '../../../base/host.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { DEFAULT_VHOST } from '../../../protocol/catalogue/vhosts.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import { OptionalWebSocket } from '../../../transport/websocket/optional-websocket.ts'
import type { WebSocketRules } from '../../../transport/websocket/upgrade.ts'
import { amqpModel } from '../../amqp/model/amqp-model.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { IgnoredRequestLog } from '../../contract/ignored.ts'
import { ProxiedClients, type RelayContext } from '../../contract/proxied-clients.ts'
import { DeviceGate } from '../model/devices/device-gate.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import { FieldReader } from './codec/fields.ts'
import { PublishScan } from './codec/publish.ts'
import { PublishWriter } from './codec/publish-writer.ts'
import { MqttConnection } from './connection/mqtt-connection.ts'
import type { MqttParts } from './connection/parts.ts'
import { sessionLimitsOf } from './settings.ts'
import { SystemTopics } from './system-topics.ts'

/** How many connections have their login rechecked per tick. Active clients lose a revoked login at once anyway. */
const LOGIN_CHECKS_PER_TICK = 2000

/** The most waiting clients to wake per turn. After a restart or a leader change, all devices may be waiting. */
const LOGINS_PER_TURN = 128

const ONLY_MQTT_GUARDED_WARNING =
  'only MQTT has users or an ACL: all other ports accept any client, so no messages cross between them and MQTT, except by mqttTopicMappings. Set authenticationEnabled and authorizationEnabled'

interface Options extends Pick<MqttParts, 'counters' | 'settings'> {
  readonly accounts: VhostAccounts
}

/** Serves the MQTT clients of a broker. */
export class MqttGateway implements Gateway {
  /** The current security warning, for `ternmq doctor`. It is logged when it first appears. */
  warning: string | undefined
  readonly #accounts: VhostAccounts
  readonly #parts: MqttParts
  readonly #server: ConnectionServer<MqttConnection>
  readonly #proxiedClients: ProxiedClients
  readonly #webSocket: WebSocketRules
  readonly #systemTopics: SystemTopics
  readonly #stopListening: () => void
  /** Whether a connection has closed since the last tick. */
  #hasClosed = false
  #loginCheckCursor: Iterator<MqttConnection> | undefined

  constructor(context: RelayContext, { accounts, counters, settings }: Options) {
    const { access, broker, budget, turn } = context
    const { host, queues } = broker
    const [amqp, mqtt] = [broker.feature(amqpModel), broker.feature(mqttModel)]
    const { sessions } = mqtt
    const gate = new DeviceGate({ access, accounts, broker, settings })
    this.#accounts = accounts
    this.#proxiedClients = new ProxiedClients(context)
    this.#parts = {
      ...{ amqp, mqtt, broker, budget, counters, gate, settings, turn },
      log: new RateLimitedLog(host.log, host.clock),
      ignored: new IgnoredRequestLog(host.log),
      random: host.random.fork('mqtt'),
      reader: new FieldReader(),
      scan: new PublishScan(),
      writer: new PublishWriter(),
      earlyClients: [],
      largestBytes: 0,
    }
    this.#webSocket = {
      subprotocols: ['mqtt', 'mqttv3.1'],
      acceptsText: false,
      originsSetting: 'mqttWebSocketOrigins',
      origins: () => settings.mqttWebSocketOrigins,
      log: this.#parts.log,
    }
    this.#server = new ConnectionServer({
      // No idle timeout: MQTT's keep-alive finds dead clients, and a client may turn it off.
      ...{ ...host, turn, budget, idleMsMax: Number.POSITIVE_INFINITY },
      serve: (link) => new MqttConnection(link, this.#parts),
      onClosed: () => {
        this.#hasClosed = true
      },
    })
    this.#server.startIdleChecks()
    this.#systemTopics = new SystemTopics(broker)
    this.#stopListening = queues.listen({
      serving: () => this.#wakeEarlyClients(),
      reset: () => this.#systemTopics.reset(),
    })
    sessions.limits = sessionLimitsOf(settings)
    sessions.permitOf = ({ clientId, user }) => gate.permitOf(user, clientId)
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    const group = this.#parts.amqp.vhostDirectory.otherGroupOf(DEFAULT_VHOST)
    if (group === undefined) this.#server.accept(new OptionalWebSocket(connection, this.#webSocket))
    else this.#proxiedClients.proxyUnread(group, connection)
  }

  tick(): void {
    const { broker, mqtt, settings } = this.#parts
    mqtt.sessions.limits = sessionLimitsOf(settings)
    this.#parts.largestBytes -= this.#parts.largestBytes >> 3
    this.#systemTopics.tick(settings.mqttSysIntervalSeconds)
    this.#wakeEarlyClients()
    this.#proxiedClients.tick()
    this.#checkLogins()
    this.#updateWarning()
    if (this.#hasClosed) broker.host.trimMemory?.()
    this.#hasClosed = false
  }

  async drain(): Promise<void> {
    this.#stopListening()
    const finished = this.#server.finishAll()
    this.#wakeEarlyClients()
    await Promise.all([finished, this.#server.close(), this.#proxiedClients.drain()])
    // Wait until the subscribers' last acknowledgements and their disconnects are stored.
    await new Promise((resolve) => this.#parts.broker.queues.whenStored(resolve))
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.abort()
    this.#proxiedClients.abort()
    void this.drain()
  }

  #wakeEarlyClients(clients = this.#parts.earlyClients.splice(0)): void {
    for (const wake of clients.splice(0, LOGINS_PER_TURN)) wake()
    if (clients.length > 0) this.#parts.broker.host.clock.endOfTurn(() => this.#wakeEarlyClients(clients))
  }

  #updateWarning(): void {
    const { broker, gate } = this.#parts
    const all = [
      gate.nameWarning,
      gate.isGuarded && this.#accounts.hasOnlyGuest ? ONLY_MQTT_GUARDED_WARNING : undefined,
    ]
    for (const each of all) if (each && !this.warning?.includes(each)) broker.host.log.warn({}, each)
    this.warning = all.filter(Boolean).join('. Also, ') || undefined
  }

  #checkLogins(): void {
    this.#loginCheckCursor ??= this.#server.connections.values()
    for (let left = LOGIN_CHECKS_PER_TICK; left > 0 && this.#loginCheckCursor; left--) {
      const next = this.#loginCheckCursor.next()
      if (next.done) this.#loginCheckCursor = undefined
      else next.value.device?.checkLogin()
    }
  }
}
