import type { HostAccounts } from '../../../auth/host-accounts.ts'
import type { Connection } from '../../../base/host.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import { DEFAULT_HOST } from '../../../protocol/catalogue/hosts.ts'
import { ConnectionServer } from '../../../transport/connection-server.ts'
import { OptionalWebSocket } from '../../../transport/websocket/optional-websocket.ts'
import type { WebSocketRules } from '../../../transport/websocket/upgrade.ts'
import { amqpModel } from '../../amqp/model/amqp-model.ts'
import type { Gateway } from '../../contract/gateway.ts'
import { IgnoredLog } from '../../contract/ignored.ts'
import { PassedClients, type RelayContext } from '../../contract/passed-clients.ts'
import { DeviceGate } from '../model/devices/device-gate.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import { FieldReader } from './codec/fields.ts'
import { PublishScan } from './codec/publish.ts'
import { PublishWriter } from './codec/publish-writer.ts'
import { MqttConnection } from './connection/mqtt-connection.ts'
import type { MqttParts } from './connection/parts.ts'
import { limitsOf } from './settings.ts'
import { SystemTopics } from './system-topics.ts'

/** Permits refuse a revoked login at once. This check only closes the connections that are idle. */
const LOGIN_CHECKS_PER_TICK = 2000

/** After a restart or a leader change, all devices may wait at once. */
const LOGINS_PER_TURN = 128

const ONLY_GUARDED =
  'only MQTT has users or an ACL: all other ports accept any client, so no messages cross between them and MQTT, except by mqttTopicMappings. Set authenticationEnabled and authorizationEnabled'

interface Options extends Pick<MqttParts, 'counters' | 'settings'> {
  readonly accounts: HostAccounts
}

/** Serves the MQTT clients of a broker. */
export class MqttGateway implements Gateway {
  /** For the doctor. It is logged when it appears. */
  warning: string | undefined
  readonly #accounts: HostAccounts
  readonly #parts: MqttParts
  readonly #server: ConnectionServer<MqttConnection>
  readonly #passed: PassedClients
  readonly #webSocket: WebSocketRules
  readonly #system: SystemTopics
  readonly #stopListening: () => void
  /** Whether a connection has closed since the last tick. */
  #hasClosed = false
  #unchecked: Iterator<MqttConnection> | undefined

  constructor(context: RelayContext, { accounts, counters, settings }: Options) {
    const { access, broker, budget, turn } = context
    const { host, queues } = broker
    const [amqp, mqtt] = [broker.feature(amqpModel), broker.feature(mqttModel)]
    const { sessions } = mqtt
    const gate = new DeviceGate({ access, accounts, broker, settings })
    this.#accounts = accounts
    this.#passed = new PassedClients(context)
    this.#parts = {
      ...{ amqp, mqtt, broker, budget, counters, gate, settings, turn },
      log: new SparseLog(host.log, host.clock),
      ignored: new IgnoredLog(host.log),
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
      // the keep-alive finds dead clients, and a client may turn it off
      ...{ ...host, turn, budget, idleMsMax: Number.POSITIVE_INFINITY },
      serve: (link) => new MqttConnection(link, this.#parts),
      onClosed: () => {
        this.#hasClosed = true
      },
    })
    this.#server.watch()
    this.#system = new SystemTopics(broker)
    this.#stopListening = queues.listen({
      serving: () => this.#wakeEarlyClients(),
      reset: () => this.#system.reset(),
    })
    sessions.limits = limitsOf(settings)
    sessions.permitOf = ({ clientId, user }) => gate.permitOf(user, clientId)
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    const group = this.#parts.broker.feature(amqpModel).hostDirectory.elsewhere(DEFAULT_HOST)
    if (group === undefined) this.#server.accept(new OptionalWebSocket(connection, this.#webSocket))
    else this.#passed.passUnread(group, connection)
  }

  tick(): void {
    const { broker, settings } = this.#parts
    broker.feature(mqttModel).sessions.limits = limitsOf(settings)
    this.#parts.largestBytes -= this.#parts.largestBytes >> 3
    this.#system.tick(settings.mqttSysIntervalSeconds)
    this.#wakeEarlyClients()
    this.#passed.tick()
    this.#checkLogins()
    this.#checkGuards()
    if (this.#hasClosed) broker.host.trimMemory?.()
    this.#hasClosed = false
  }

  async drain(): Promise<void> {
    this.#stopListening()
    const finished = this.#server.finishAll()
    this.#wakeEarlyClients()
    await Promise.all([finished, this.#server.close(), this.#passed.drain()])
    // the last acknowledgements of subscribers, and the ends of their connections
    await new Promise((resolve) => this.#parts.broker.queues.whenStored(resolve))
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.abort()
    this.#passed.abort()
    void this.drain()
  }

  #wakeEarlyClients(clients = this.#parts.earlyClients.splice(0)): void {
    for (const wake of clients.splice(0, LOGINS_PER_TURN)) wake()
    if (clients.length > 0) this.#parts.broker.host.clock.endOfTurn(() => this.#wakeEarlyClients(clients))
  }

  #checkGuards(): void {
    const { broker, gate } = this.#parts
    const all = [gate.nameWarning, gate.isGuarded && this.#accounts.isOpen ? ONLY_GUARDED : undefined]
    for (const each of all) if (each && !this.warning?.includes(each)) broker.host.log.warn({}, each)
    this.warning = all.filter(Boolean).join('. Also, ') || undefined
  }

  #checkLogins(): void {
    this.#unchecked ??= this.#server.connections.values()
    for (let left = LOGIN_CHECKS_PER_TICK; left > 0 && this.#unchecked; left--) {
      const next = this.#unchecked.next()
      if (next.done) this.#unchecked = undefined
      else next.value.device?.checkLogin()
    }
  }
}
