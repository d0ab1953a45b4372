import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { SyncNeed } from '../../../../broker/queues/model/sync-need.ts'
import { CLIENT_ONLY } from '../../../contract/send-window.ts'
import { HostDeclarations } from '../../model/access/host-declarations.ts'
import type { ChannelFacts } from '../../model/types/clients.ts'
import { HostError, unmet } from '../../model/types/host-error.ts'
import { ROUTED } from '../../model/types/outcome.ts'
import { REPLY_CODES } from '../codec/amqp-error.ts'
import { changedHead } from '../format/head-scan.ts'
import { ChannelOutput } from './channel-output.ts'
import type { Confirms } from './confirms.ts'
import { Deliveries } from './deliveries.ts'
import type { Publication, Transaction } from './transaction.ts'
import type { Verdict } from './unacked.ts'

/** A command must be repeated after this time. */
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
  /** Undefined until `deliveries` is used. */
  consuming: Deliveries | undefined
  lastQueue = ''
  hasPublished = false
  /** Whether the next `stored` must include a sync. */
  needsSync: SyncNeed = false
  /** Whether the next `stored` fails if a slave is missing. */
  needsReplicas = false

  get deliveries(): Deliveries {
    this.consuming ??= new Deliveries(this)
    return this.consuming
  }

  /** An empty name stands for the queue that was declared last. @throws HostError */
  queueName(given: string): string {
    if (given === '' && this.lastQueue === '') throw new HostError('notFound', 'no previously declared queue')
    return given || this.lastQueue
  }

  /** @throws OverQuota */
  requireQuota(direction: 'send' | 'pull'): void {
    const waitMs = this.session.permit.login.caller.quotaWaitMs(direction, CLIENT_ONLY)
    if (waitMs > 0) throw new OverQuota(waitMs)
  }

  /** If it throws, the message is as before, and may be published again. */
  publish(publication: Publication): void {
    const { message } = publication
    const { head, headAt, headEnd } = message
    const { session, transaction } = this
    const { caller } = session.permit.login
    const isLimited = caller.isLimited('send')
    if (isLimited) this.requireQuota('send')
    this.hasPublished = true
    try {
      this.#admit(message)
      if (transaction) transaction.add(session.host.publisher.route(message.copy()), publication.isMandatory)
      else this.published(publication, session.host.publisher.publish(message, session))
    } finally {
      message.setHead(head, headAt, headEnd)
    }
    if (isLimited) caller.chargeSend(CLIENT_ONLY[0], 1, message.bodyBytes)
  }

  /** Called when the queues have a message. */
  published({ isMandatory, message }: Publication, outcome: number): void {
    const { host, parts } = this.session
    const isReply = parts.amqp.hosts.replies.route(host.name, message)
    if (isMandatory && !isReply && !(outcome & ROUTED)) {
      const { exchange, key: routingKey } = message
      parts.amqp.hosts.traffic.sentBack(message)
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

  settle(tag: number, isMultiple: boolean, verdict: Verdict): Promise<void> | undefined {
    return this.deliveries.settle(tag, isMultiple, verdict, this.transaction !== undefined)
  }

  get declarations(): HostDeclarations {
    return new HostDeclarations(this.session, () => {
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
    return storedIn(this.session.parts.broker, needsSync, needsReplicas)
  }

  /** Ends its consumers and its transaction, and returns its unacknowledged messages. */
  release(verdict: Verdict): Promise<void> | undefined {
    this.transaction?.clear()
    return this.consuming?.close(verdict)
  }

  facts(): ChannelFacts {
    const { confirms, consuming, transaction } = this
    return {
      number: this.number,
      hasPublished: this.hasPublished,
      mode: (confirms && 'confirm') ?? (transaction && 'transaction') ?? 'plain',
      prefetch: consuming?.prefetch ?? 0,
      globalPrefetch: consuming?.globalPrefetch ?? 0,
      unacked: consuming?.unacked.count ?? 0,
      unconfirmed: confirms?.waitingCount ?? 0,
      uncommitted: transaction?.publications.length ?? 0,
      consumers: [...(consuming?.consumers.values() ?? [])].map((consumer) => consumer.facts()),
    }
  }

  #admit(message: QueueMessage): void {
    const { parts, permit } = this.session
    const { scan } = parts
    permit.toPublish(message.exchange, message.key)
    scan.apply(message)
    for (const key of message.moreKeys) permit.toPublish(message.exchange, key)
    if (scan.userId !== undefined) permit.toSignAs(scan.userId)
    if (!scan.wantsDirectReply) return
    const replyTo = this.consuming?.replies?.address
    if (replyTo === undefined) throw unmet('fast reply consumer does not exist')
    message.setHead(changedHead(message, { replyTo }))
  }
}

/** Consumers must be able to work while a slave is missing, so that is a failure only with `needsReplicas`. */
export function storedIn(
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
