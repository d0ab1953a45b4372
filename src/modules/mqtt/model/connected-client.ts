import { nameOfLoginKey } from '../../../auth/identity.ts'
import { MqError } from '../../../base/errors.ts'
import { RateCounter } from '../../../base/rate-counter.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { hostBytes } from '../../../protocol/message/message-codec.ts'
import type { DeliveryParts } from './delivery/delivery-parts.ts'
import { SessionSender } from './delivery/session-sender.ts'
import type { PublishPipeline } from './publish-pipeline.ts'
import type { Session } from './state/session.ts'
import { PACKET_ID_BYTES } from './state/session-table.ts'
import type { Subscriptions } from './subscriptions.ts'
import type {
  CloseReason,
  ConnectRequest,
  EndCause,
  PublishResult,
  SessionClient,
  SessionLink,
  SubscribeResult,
} from './types/client.ts'
import { type FilterOptions, packDeliveryFlags, type Qos } from './types/options.ts'
import type { Sender } from './types/protocol-bridge.ts'

/** A session may have this many unreleased QoS 2 packet ids even when the memory limit is reached. */
const FEW_PACKET_IDS = 64

export interface ClientParts extends DeliveryParts {
  readonly pipeline: PublishPipeline
  readonly subscriptions: Subscriptions
  ended(session: Session, cause: EndCause): void
}

/** Handles one connection's requests to its session. It extends the sender, to save an object per connection. */
export class ConnectedClient extends SessionSender<ClientParts> implements SessionClient, Sender {
  readonly clientId: string
  readonly user: string
  readonly address: string
  isResumed = false
  /** Set if this connection has replaced another: how many did so in a row, when (engine time), and whose it was. */
  takeovers: { readonly count: number; readonly lastMs: number; readonly address: string } | undefined
  /** The rate of the client's publishes. Undefined before the first. */
  inRate: RateCounter | undefined
  #bornHost: Buffer | undefined

  constructor(parts: ClientParts, session: Session, link: SessionLink, request: ConnectRequest) {
    super(parts, session, link, request)
    this.clientId = session.name
    this.user = request.user
    this.address = request.address
  }

  get bornHost(): Buffer | undefined {
    // A record cannot store an address with a zone, such as `fe80::1%eth0`.
    if (!this.#bornHost && /^[\da-f]*[.:][\da-f.:]+$/i.test(this.address))
      this.#bornHost = hostBytes({
        ip: this.address,
        port: Number(/:(\d+)$/.exec(this.link.facts().address)?.[1] ?? 0),
      })
    return this.#bornHost
  }

  get outcome(): number {
    return this.parts.pipeline.outcome
  }

  publish(message: QueueMessage, qos: Qos, isRetained: boolean, packetId: number): PublishResult {
    const { hasMemory, intervals, pipeline, setup, table } = this.parts
    this.#requireOpen()
    const isRepeated = qos === 2 && this.session.packetIds?.has(packetId)
    pipeline.outcome = isRepeated ? (setup.bridge?.onDuplicate(message.key, this) ?? 0) : 0
    if (isRepeated) return 'accepted'
    const hasManyIds = qos === 2 && (this.session.packetIds?.size ?? 0) >= FEW_PACKET_IDS
    if (
      hasManyIds &&
      !hasMemory('sessions', PACKET_ID_BYTES, { user: nameOfLoginKey(this.user), isTransient: true })
    )
      return pipeline.refuse('overLimit', this)
    if (pipeline.mustWait(this.clientId))
      throw new MqError('busy', 'too many messages are being routed. Try again')
    const result = pipeline.publish(message, packDeliveryFlags(qos, isRetained, 0), this)
    if (result !== 'accepted' && result !== 'noSubscribers') return result
    if (qos === 2) table.setPacketId(this.session, packetId, 0)
    this.inRate ??= new RateCounter(intervals)
    this.inRate.add()
    return result
  }

  release(packetId: number): boolean {
    if (!this.isOpen || !this.session.packetIds?.has(packetId)) return false
    this.parts.table.setPacketId(this.session, packetId, undefined)
    return true
  }

  subscribe(filter: string, options: FilterOptions): SubscribeResult {
    this.#requireOpen()
    return this.parts.subscriptions.add(this.session, filter, options, this.permit)
  }

  unsubscribe(filter: string): boolean {
    const subscription = this.isOpen ? this.session.subscription(filter) : undefined
    if (subscription) this.parts.subscriptions.remove(subscription)
    return subscription !== undefined
  }

  end(cause: EndCause, expirySeconds?: number): void {
    const { session } = this
    if (!this.stop()) return
    if (expirySeconds !== undefined && session.expirySeconds > 0) session.expirySeconds = expirySeconds
    this.parts.ended(session, cause)
  }

  close(reason: CloseReason): void {
    this.end(reason === 'unavailable' || reason === 'partlyRead' ? 'shutdown' : 'lost')
    this.link.close(reason)
  }

  #requireOpen(): void {
    if (!this.isOpen)
      throw new MqError('notWritable', `the connection of ${this.clientId} has lost its session`)
  }
}
