import type { Caller } from '../../../../access/caller.ts'
import { MqError } from '../../../../base/errors.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { DEFAULT_VHOST } from '../../../../protocol/catalogue/vhosts.ts'
import { OptionalWebSocket } from '../../../../transport/websocket/optional-websocket.ts'
import { SendWindow, type WindowOwner } from '../../../contract/send-window.ts'
import type { DevicePermit } from '../../model/devices/device-permit.ts'
import type { CloseReason, ConnectionDetails, SessionClient, SessionLink } from '../../model/types/client.ts'
import { hasRetain, identifierOf, qosOf } from '../../model/types/options.ts'
import { ackOf } from '../codec/acks.ts'
import type { Connect, Version } from '../codec/connect.ts'
import { UINT16_MAX } from '../codec/fields.ts'
import { MqttError, REASONS } from '../codec/mqtt-error.ts'
import { DUP, type ProtocolLevel, PUBLISH, PUBREL, RETAIN } from '../codec/packets.ts'
import type { NegotiatedOptions } from './handshake.ts'
import type { MqttParts, MqttPeer } from './parts.ts'
import { NOT_STORED_ERROR } from './refusal.ts'
import { Replies } from './replies.ts'
import { TopicAliases } from './topic-aliases.ts'

const VERSION_NAMES: Readonly<Record<ProtocolLevel, string>> = { 3: 'MQTT 3.1', 4: 'MQTT 3.1.1', 5: 'MQTT 5' }

const ERROR_BY_CLOSE_REASON: Readonly<Record<CloseReason, MqttError>> = {
  takenOver: new MqttError('sessionTakenOver', 'another connection has the same client id'),
  operator: new MqttError('administrativeAction', 'an operator has closed the connection'),
  unavailable: NOT_STORED_ERROR,
  partlyRead: new MqttError(
    'implementationSpecificError',
    'a subscription misses the messages of other broker groups. Run ternmq cluster upgrade',
  ),
}

/** An MQTT client that has logged in. It links a connection to a session. */
export class Device implements SessionLink, WindowOwner, Version {
  readonly peer: MqttPeer
  readonly client: SessionClient
  readonly replies: Replies
  readonly window: SendWindow = new SendWindow(this)
  readonly aliases: TopicAliases | undefined
  readonly isBridge: boolean
  readonly keepAliveSeconds: number
  /** Whether CONNECT had a session expiry. If not, DISCONNECT must not set one. */
  readonly hasExpiry: boolean
  readonly receiveMax: number
  /** The number of QoS 2 messages from this connection that have no PUBREL yet. */
  unreleasedCount = 0
  readonly #permit: DevicePermit

  /** Opens the client's session. @throws MqError */
  constructor(peer: MqttPeer, connect: Connect, terms: NegotiatedOptions, permit: DevicePermit) {
    const { amqp, mqtt, settings } = peer.parts
    if (amqp.vhosts.isHidden(DEFAULT_VHOST))
      throw new MqError('notMaster', 'the sessions have moved to another broker group')
    const { isCleanStart, level, properties, will } = connect
    const { clientId, expirySeconds } = terms
    const sentAliasesMax = Math.min(properties.topicAliasMaximum ?? 0, settings.mqttSentAliasesMax)
    this.peer = peer
    this.replies = new Replies(peer)
    this.aliases = level === 5 ? new TopicAliases(peer, terms.aliasesMax, sentAliasesMax) : undefined
    this.isBridge = connect.isBridge
    this.keepAliveSeconds = terms.keepAliveSeconds
    this.hasExpiry = Boolean(properties.sessionExpiry)
    this.receiveMax = terms.receiveMax
    this.#permit = permit
    const receiveMax = properties.receiveMaximum ?? UINT16_MAX
    this.client = mqtt.sessions.connect(
      {
        clientId,
        user: permit.caller.loginKey,
        address: peer.remote.host,
        permit,
        isCleanStart,
        expirySeconds,
        receiveMax,
        qos2Max: level === 5 ? receiveMax : settings.mqttQos2InFlightMax,
        will,
      },
      this,
    )
  }

  get parts(): MqttParts {
    return this.peer.parts
  }

  get level(): ProtocolLevel {
    return this.peer.level
  }

  get clientId(): string {
    return this.#permit.clientId
  }

  get caller(): Caller {
    return this.#permit.caller
  }

  get isWritable(): boolean {
    return this.window.isOpen
  }

  send(
    message: QueueMessage,
    note: number,
    packetId: number,
    isDuplicate: boolean,
    identifiers?: readonly number[],
  ): boolean {
    const { aliases, peer } = this
    const { writer } = peer.parts
    const known = aliases?.sentAliasOf(message.key)
    const flags = (isDuplicate && packetId > 0 ? DUP : 0) | (hasRetain(note) ? RETAIN : 0)
    writer.header = (PUBLISH << 4) | (qosOf(note) << 1) | flags
    writer.packetId = packetId
    writer.expirySeconds = message.ttlMs < 0 ? 0 : this.#secondsLeft(message)
    writer.subscriptionId = identifiers ? 0 : identifierOf(note)
    writer.subscriptionIds = identifiers
    writer.alias = known ?? aliases?.next ?? 0
    writer.omitsTopic = known !== undefined
    if (!writer.write(peer, message)) return false
    if (known === undefined && writer.alias > 0) aliases?.define(message.key)
    this.window.count(message.bodyBytes + message.headEnd - message.headAt)
    peer.markDirty()
    return true
  }

  sendRelease(packetId: number, isKnown: boolean): void {
    this.peer.send(
      ackOf(PUBREL, this.level, packetId, isKnown ? REASONS.success : REASONS.packetIdentifierNotFound),
    )
  }

  close(reason: CloseReason): void {
    this.peer.close(ERROR_BY_CLOSE_REASON[reason])
  }

  facts(): ConnectionDetails {
    const { address, level, socket } = this.peer
    const isWebSocket = socket instanceof OptionalWebSocket && socket.isUpgraded
    const [plain, secure] = isWebSocket ? ['ws', 'wss'] : ['tcp', 'tls']
    const transport = socket.tls ? secure : plain
    return { address, protocol: VERSION_NAMES[level], transport, keepAliveSeconds: this.keepAliveSeconds }
  }

  resumeConsumers(): void {
    this.client.resume()
  }

  /** Closes the connection if its login is no longer valid. @returns whether it stays open */
  checkLogin(): boolean {
    if (this.#permit.isValid) return true
    this.peer.close(
      this.#permit.hasExpired
        ? new MqttError('maximumConnectTime', 'the token has expired')
        : new MqttError('notAuthorized', 'the login is no longer valid'),
    )
    return false
  }

  /** The remaining message expiry. At least 1, because a message in flight is resent even after it has expired. */
  #secondsLeft({ storedMs, ttlMs }: QueueMessage): number {
    const waitedMs = Math.max(this.parts.broker.queues.nowMs - storedMs, 0)
    return Math.min(Math.max(Math.ceil((ttlMs - waitedMs) / 1000), 1), 0xffff_ffff)
  }
}
