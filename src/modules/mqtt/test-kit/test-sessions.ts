import assert from 'node:assert/strict'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { messageWith, QueuesFixture, textOf } from '../../../broker/test-kit/test-queues.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import type { Sessions } from '../model/sessions.ts'
import {
  type CloseReason,
  type ConnectionDetails,
  type ConnectRequest,
  NO_EXPIRY_SECONDS,
  type PublishResult,
  type SessionClient,
  type SessionLink,
  type SubscribeResult,
  type Will,
} from '../model/types/client.ts'
import type { SessionLimits } from '../model/types/limits.ts'
import { SESSION_FORMAT } from '../model/types/names.ts'
import { type FilterOptions, hasRetain, identifierOf, type Qos, qosOf } from '../model/types/options.ts'
import { PERMIT_ALL } from '../model/types/permit.ts'

export const CLEAN: Partial<ConnectRequest> = { isCleanStart: true, expirySeconds: 0 }

export interface SentPacket {
  readonly body: string
  readonly qos: Qos
  readonly isRetained: boolean
  readonly identifiers: readonly number[]
  readonly packetId: number
  readonly isDuplicate: boolean
  readonly expiresMs: number
}

export function topicMessage(key: string, body: string, ttlMs = -1): QueueMessage {
  return messageWith(body, { format: SESSION_FORMAT, key, ttlMs })
}

export function willOf(body: string, delaySeconds = 0): Will {
  return { message: topicMessage('will', body), qos: 1, isRetained: false, delaySeconds }
}

/** A connection that answers only when the test says so. */
export class TestLink implements SessionLink {
  isWritable = true
  bodyBytesMax = Number.POSITIVE_INFINITY
  closedFor: CloseReason | undefined
  readonly packets: SentPacket[] = []
  readonly releases: number[] = []
  readonly client: SessionClient
  #answered = 0

  constructor(sessions: Sessions, clientId: string, request: Partial<ConnectRequest> = {}) {
    const identity = { clientId, user: '', address: '127.0.0.1', permit: PERMIT_ALL }
    const plain = {
      isCleanStart: false,
      expirySeconds: NO_EXPIRY_SECONDS,
      receiveMax: 65_535,
      will: undefined,
    }
    this.client = sessions.connect({ ...identity, ...plain, ...request }, this)
  }

  /** A duplicate ends with `*`. */
  get bodies(): string[] {
    return this.packets.map(({ body, isDuplicate }) => (isDuplicate ? `${body}*` : body))
  }

  get packetIds(): number[] {
    return this.packets.map(({ packetId }) => packetId)
  }

  send(
    message: QueueMessage,
    note: number,
    packetId: number,
    isDuplicate: boolean,
    all?: readonly number[],
  ): boolean {
    if (message.bodyBytes > this.bodyBytesMax) return false
    const options = {
      qos: qosOf(note),
      isRetained: hasRetain(note),
      identifiers: all ?? [identifierOf(note)],
    }
    const expiresMs = message.storedMs + message.ttlMs
    this.packets.push({ body: textOf(message), ...options, packetId, isDuplicate, expiresMs })
    return true
  }

  sendRelease(packetId: number): void {
    this.releases.push(packetId)
  }

  close(reason: CloseReason): void {
    this.closedFor = reason
  }

  facts(): ConnectionDetails {
    return { address: '127.0.0.1:1', protocol: 'test', transport: 'tcp', keepAliveSeconds: 0 }
  }

  subscribe(filter: string, qos: Qos = 1, options: Partial<FilterOptions> = {}): SubscribeResult {
    const plain = { isNoLocal: false, keepsRetain: false, retainHandling: 0, identifier: 0 }
    return this.client.subscribe(filter, { qos, ...plain, ...options })
  }

  /** Sends PUBACK or PUBREC for the new packets, and PUBCOMP for the releases. @returns whether there were any */
  answer(): boolean {
    const [packets, releases] = [this.packets.slice(this.#answered), this.releases.splice(0)]
    this.#answered = this.packets.length
    for (const packetId of releases) this.client.completed(packetId)
    for (const { packetId, qos } of packets)
      if (qos > 0) this.client[qos === 1 ? 'acknowledged' : 'received'](packetId)
    return packets.length + releases.length > 0
  }
}

/** The sessions of a broker that can crash. */
export class SessionsFixture extends QueuesFixture {
  get sessions(): Sessions {
    return this.test.broker.feature(mqttModel).sessions
  }

  limit(limits: Partial<SessionLimits>): void {
    this.sessions.limits = { ...this.sessions.limits, ...limits }
  }

  /** The session is persistent unless the request says otherwise. */
  async connect(clientId: string, request?: Partial<ConnectRequest>): Promise<TestLink> {
    const link = new TestLink(this.sessions, clientId, request)
    assert.ok(await this.stored())
    link.client.resume()
    await this.pass(0)
    return link
  }

  async subscriber(
    clientId: string,
    filter: string,
    qos: Qos = 1,
    request?: Partial<ConnectRequest>,
  ): Promise<TestLink> {
    const link = await this.connect(clientId, request)
    assert.equal(link.subscribe(filter, qos), 'granted')
    assert.ok(await this.stored())
    await this.pass(0)
    return link
  }

  send(name: string, body: string, qos: Qos = 1, { isRetained = false, ttlMs = -1 } = {}): PublishResult {
    const sender = { clientId: '', user: '', address: '', permit: PERMIT_ALL }
    return this.sessions.publish(topicMessage(name, body, ttlMs), qos, isRetained, sender)
  }

  /** Answers until nothing more arrives. @returns all bodies of the link */
  async drain(link: TestLink): Promise<string[]> {
    do await this.pass(1)
    while (link.answer())
    return link.bodies
  }
}
