import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { SyncNeed } from '../../../../broker/queues/model/sync-need.ts'
import { CLIENT_QUOTA_ONLY } from '../../../contract/send-window.ts'
import { VhostDeclarations } from '../../model/access/vhost-declarations.ts'
import { resolveReplyAddress } from '../../model/jms-message/reply-address.ts'
import type { ChannelFacts } from '../../model/types/clients.ts'
import { ROUTED } from '../../model/types/outcome.ts'
import { HostError, invalidRequest } from '../../model/types/vhost-error.ts'
import { REPLY_CODES } from '../codec/amqp-error.ts'
import { changedHead } from '../format/head-scan.ts'
import { ChannelOutput } from './channel-output.ts'
import type { Confirms } from './confirms.ts'
import { Deliveries } from './deliveries.ts'
import type { Publication, Transaction } from './transaction.ts'
import type { SettleAction } from './unacked.ts'

/** Thrown when a client exceeds its quota. The command must be retried after `waitMs`. */
export class OverQuota extends MqError {
  readonly waitMs: number

  constructor(waitMs: number) {
    super('busy', 'the client has exceeded its quota')
    this.waitMs = waitMs
  }
}

/** The state of a channel. Its parts are created on demand, because most channels only publish or only consume. */
export class Channel extends ChannelOutput {
  confirms: Confirms | undefined
  transaction: Transaction | undefined
  /** The channel's consumer state. Undefined until the `deliveries` getter creates it. */
  consuming: Deliveries | undefined
  lastQueue = ''
  /** The exchange and routing key of the last published message. */
  lastExchange: string | undefined
  lastKey = ''
  /** Whether the next wait for this channel's changes (`stored()`) includes an fsync. */
  needsSync: SyncNeed = false
  /** Whether the next wait for this channel's changes (`stored()`) fails if a replica is missing. */
  needsReplicas = false

  get deliveries(): Deliveries {
    this.consuming ??= new Deliveries(this)
    return this.consuming
  }

  /** Resolves a queue name: an empty name means the queue declared last. @throws HostError */
  queueName(given: string): string {
    if (given === '' && this.lastQueue === '') throw new HostError('notFound', 'no previously declared queue')
    return given || this.lastQueue
  }

  /** @throws OverQuota if the client has used up its quota */
  requireQuota(direction: 'send' | 'pull'): void {
    const waitMs = this.session.permit.login.caller.quotaWaitMs(direction, CLIENT_QUOTA_ONLY)
    if (waitMs > 0) throw new OverQuota(waitMs)
  }

  /** Publishes a message. After an error, the message is unchanged and can be published again. */
  publish(publication: Publication): void {
    const { message } = publication
    const { exchange, head, headAt, headEnd, key } = message
    const { session, transaction } = this
    const { caller } = session.permit.login
    const isLimited = caller.hasQuota('send')
    if (isLimited) this.requireQuota('send')
    this.lastExchange = message.exchange
    this.lastKey = message.key
    try {
      this.#checkPublish(message)
      if (transaction)
        transaction.add(
          session.host.publisher.routeWithReplies(message.copy(), session),
          publication.isMandatory,
        )
      else this.afterPublish(publication, session.host.publisher.publishWithReplies(message, session))
    } finally {
      // A publish that has to wait is repeated with the same message.
      message.setHead(head, headAt, headEnd)
      message.exchange = exchange
      message.key = key
    }
    if (isLimited) caller.chargeSend(CLIENT_QUOTA_ONLY[0], 1, message.bodyBytes)
  }

  /** Called after a message is routed and stored. Handles direct replies, `basic.return` and the confirm. */
  afterPublish({ isMandatory, message }: Publication, outcome: number): void {
    const { host, parts } = this.session
    const isReply = parts.amqp.vhosts.replies.route(host.name, message)
    if (isMandatory && !isReply && !(outcome & ROUTED)) {
      const { exchange, key: routingKey } = message
      parts.amqp.vhosts.traffic.countReturn(host.exchanges.find(exchange), message)
      this.send('basic.return', {
        replyCode: REPLY_CODES.NO_ROUTE,
        replyText: 'NO_ROUTE',
        exchange,
        routingKey,
      })
      this.frames().content(message)
    }
    this.confirms?.add(outcome)
  }

  settle(tag: number, isMultiple: boolean, verdict: SettleAction): Promise<void> | undefined {
    return this.deliveries.settle(tag, isMultiple, verdict, this.transaction !== undefined)
  }

  get declarations(): VhostDeclarations {
    return new VhostDeclarations(this.session, () => {
      this.needsSync = true
      this.needsReplicas = true
    })
  }

  /** Resolves when all changes so far are stored, and the messages are confirmed and offered to consumers. */
  stored(): Promise<void> {
    const needsSync = this.confirms?.syncNeed || this.needsSync
    const { needsReplicas } = this
    this.needsSync = false
    this.needsReplicas = false
    this.confirms?.seal()
    return whenChangesStored(this.session.parts.broker, needsSync, needsReplicas)
  }

  /** Cancels the channel's consumers, drops its transaction, and requeues its unacknowledged messages. */
  release(verdict: SettleAction): Promise<void> | undefined {
    this.transaction?.clear()
    return this.consuming?.close(verdict)
  }

  facts(): ChannelFacts {
    const { confirms, consuming, transaction } = this
    return {
      number: this.number,
      hasPublished: this.lastExchange !== undefined,
      mode: (confirms && 'confirm') ?? (transaction && 'transaction') ?? 'plain',
      prefetch: consuming?.prefetch ?? 0,
      globalPrefetch: consuming?.globalPrefetch ?? 0,
      unacked: consuming?.unacked.count ?? 0,
      unconfirmed: confirms?.waitingCount ?? 0,
      uncommitted: transaction?.publications.length ?? 0,
      consumers: [...(consuming?.consumers.values() ?? [])].map((consumer) => consumer.facts()),
    }
  }

  #checkPublish(message: QueueMessage): void {
    const { parts, permit } = this.session
    const { scan } = parts
    scan.apply(message)
    resolveReplyAddress(message)
    permit.checkKeys(message)
    if (scan.userId !== undefined) permit.checkUserId(scan.userId)
    if (!scan.wantsDirectReply) return
    const replyTo = this.consuming?.replies?.address
    if (replyTo === undefined) throw invalidRequest('fast reply consumer does not exist')
    message.setHead(changedHead(message, { replyTo }))
  }
}

/** Waits until all changes are stored. A missing replica is an error only if `needsReplicas` is set. */
export function whenChangesStored(
  { confirmations, queues }: Broker,
  needsSync: SyncNeed = false,
  needsReplicas = false,
): Promise<void> {
  return new Promise((resolve, reject) =>
    queues.whenStored((isStored) => {
      const { shortage } = confirmations
      if (isStored || (shortage && !needsReplicas && queues.isServing)) resolve()
      else if (shortage)
        reject(new MqError('replicaTimeout', `the change is not replicated, because ${shortage}`))
      else reject(new MqError('flushTimeout', 'the last changes are not known to be stored'))
    }, needsSync),
  )
}
