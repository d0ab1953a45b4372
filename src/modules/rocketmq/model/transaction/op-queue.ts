import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { Turn } from '../../../../base/turn.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { MessageDraft } from '../../../../store/append/message-draft.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { TopicQueues } from '../../../../store/consume-queue/consume-queue-table.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { TransactionEndState } from './recent-outcomes.ts'

/** What happened to the half messages that an op message lists. */
export type OpKind = TransactionEndState | 'COPIED'

/** Flag of an op message for each kind. RocketMQ writes 0 and does not read the flag. */
const opFlags: Readonly<Record<OpKind, number>> = { COPIED: 4, COMMITTED: 8, ROLLED_BACK: 12, PARKED: 16 }

/** Longest time that a finished transaction waits to share an op message (RocketMQ's transactionOpBatchInterval). */
const BATCH_INTERVAL_MS = 3000

/**
 * Number of ops that are written without waiting for more. As text they are smaller than RocketMQ's
 * transactionOpMsgMaxSize of 4096 bytes.
 */
const OPS_PER_MESSAGE = 256

const OP_PROPERTIES = Buffer.from('WAIT\u0001true\u0002TAGS\u0001d\u0002')

interface Op {
  /** Queue offset of the half message. */
  readonly queueOffset: number
  /** Log offset of the record that ended the transaction; undefined if it is the op message itself. */
  readonly logOffset: number | undefined
  readonly done: ((isStored: boolean) => void) | undefined
}

interface OpMessage {
  readonly kind: OpKind
  readonly ops: readonly Op[]
}

/**
 * Returns the kind of an op message.
 * @returns undefined for a RocketMQ message, which does not say how the transactions ended
 */
export function opKindOf(flag: number): OpKind | undefined {
  for (const [kind, of] of Object.entries(opFlags)) if (of === flag) return kind as OpKind
  return undefined
}

/**
 * Returns the queue offsets of the half messages that an op message lists: `0,1,`. RocketMQ before
 * 5 wrote a single one without the comma.
 */
export function listedOffsets(body: string): number[] {
  return body.split(',').flatMap((part) => (/^\d{1,16}$/.test(part) ? [Number(part)] : []))
}

/**
 * Writes op messages, which list finished half messages (docs/protocol/semantics.md#transactions).
 * Ops are collected into one message if the transaction ended with a record of its own. A rollback
 * is recorded only by its op message, so that is written in the turn of the request.
 */
export class OpQueue implements AppendWaiter {
  readonly #store: MessageStore
  readonly #clock: Clock
  readonly #scope: Scope
  readonly #turn: Turn
  readonly #log: Logger
  readonly #storeHost: Buffer
  readonly #topic: TopicQueues
  readonly #draft = new MessageDraft()
  readonly #properties = new PropertyScan()
  readonly #unwrittenOps = new Map<OpKind, Op[]>()
  readonly #inFlight = new Map<number, OpMessage>()
  /** The op messages that may still be needed: their queue offset, and the highest half message that each lists. */
  readonly #messages: { readonly offset: number; readonly lastHalf: number }[] = []
  #lastToken = 0
  /** The op kinds whose waiting ops are written at the end of this turn. */
  readonly #kindsToFlush = new Set<OpKind>()
  #timer: Timer | undefined

  constructor(parts: {
    store: MessageStore
    clock: Clock
    scope: Scope
    turn: Turn
    log: Logger
    storeHost: Buffer
  }) {
    this.#store = parts.store
    this.#clock = parts.clock
    this.#scope = parts.scope
    this.#turn = parts.turn
    this.#log = parts.log
    this.#storeHost = parts.storeHost
    this.#topic = parts.store.topic(SystemTopic.TRANS_OP_HALF)
  }

  /** Queue of the op messages. */
  get queue(): ConsumeQueue {
    return this.#store.queues.queue(this.#topic, 0)
  }

  /** Lowest log offset of a record that ended a transaction, but has no op message yet. */
  get oldestWithoutOp(): number | undefined {
    let oldest: number | undefined
    const waiting = [...this.#unwrittenOps.values()].flat()
    for (const { logOffset } of [...waiting, ...[...this.#inFlight.values()].flatMap(({ ops }) => ops)])
      if (logOffset !== undefined && logOffset < (oldest ?? Number.POSITIVE_INFINITY)) oldest = logOffset
    return oldest
  }

  /**
   * Adds a finished half message to the next batched op message.
   * @param logOffset log offset of the record that ended the transaction, if there is one
   */
  add(kind: OpKind, queueOffset: number, logOffset?: number): void {
    if (this.#putLater(kind, { queueOffset, logOffset, done: undefined }) >= OPS_PER_MESSAGE)
      this.#flushSoon(kind)
  }

  /**
   * Adds a finished half message to an op message that is written in this turn.
   * @param done receives whether it was stored
   */
  addNow(kind: OpKind, queueOffset: number, done: (isStored: boolean) => void): void {
    this.#put(kind, { queueOffset, logOffset: undefined, done })
    this.#flushSoon(kind)
  }

  /** Writes all waiting ops. */
  readonly flush = (): void => {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const kind of [...this.#unwrittenOps.keys()]) this.#flush(kind)
  }

  appended(outcome: AppendOutcome, token: number, _queueId: number, offset: number): void {
    const message = this.#inFlight.get(token)
    if (!message) return
    this.#inFlight.delete(token)
    if (outcome === 'notWritable') {
      this.#failed(message)
      return
    }
    this.addStored(offset, message.ops)
    for (const { done } of message.ops) done?.(true)
  }

  /** Registers a stored op message, with the half messages that it lists. */
  addStored(offset: number, ops: readonly { readonly queueOffset: number }[]): void {
    const lastHalf = ops.reduce((last, { queueOffset }) => Math.max(last, queueOffset), 0)
    this.#messages.push({ offset, lastHalf })
  }

  /**
   * Forgets op messages that list only half messages below this offset.
   * @returns the offset of the first op message that a restart must read
   */
  dropBelow(halfOffset: number): number {
    const kept = this.#messages.findIndex(({ lastHalf }) => lastHalf >= halfOffset)
    this.#messages.splice(0, kept < 0 ? this.#messages.length : kept)
    return this.#messages[0]?.offset ?? this.queue.maxOffset
  }

  #put(kind: OpKind, op: Op): number {
    const ops = this.#unwrittenOps.get(kind) ?? []
    this.#unwrittenOps.set(kind, ops)
    return ops.push(op)
  }

  #putLater(kind: OpKind, op: Op): number {
    this.#timer ??= this.#scope.after(BATCH_INTERVAL_MS, this.flush)
    return this.#put(kind, op)
  }

  #flushSoon(kind: OpKind): void {
    if (this.#kindsToFlush.size === 0) this.#turn.addWork(this.#flushDue)
    this.#kindsToFlush.add(kind)
  }

  readonly #flushDue = (): void => {
    const due = [...this.#kindsToFlush]
    this.#kindsToFlush.clear()
    for (const kind of due) this.#flush(kind)
  }

  #flush(kind: OpKind): void {
    const ops = this.#unwrittenOps.get(kind) ?? []
    this.#unwrittenOps.delete(kind)
    for (let at = 0; at < ops.length; at += OPS_PER_MESSAGE)
      this.#append({ kind, ops: ops.slice(at, at + OPS_PER_MESSAGE) })
  }

  #append(message: OpMessage): void {
    const { kind, ops } = message
    const draft = this.#draft
    draft.queue = this.queue
    draft.topic = this.#topic.topicBytes
    draft.flag = opFlags[kind]
    draft.bornTimestampMs = this.#clock.nowMs()
    draft.bornHost = this.#storeHost
    draft.storeHost = this.#storeHost
    draft.body = Buffer.from(`${ops.map(({ queueOffset }) => queueOffset).join(',')},`)
    draft.bodyEnd = draft.body.length
    draft.properties = OP_PROPERTIES
    draft.propertiesEnd = OP_PROPERTIES.length
    this.#properties.read(OP_PROPERTIES, 0, OP_PROPERTIES.length)
    draft.tagsCode = this.#store.tagsCode.of(SystemTopic.TRANS_OP_HALF, this.#properties, 0)
    const token = ++this.#lastToken
    this.#inFlight.set(token, message)
    try {
      this.#store.append(draft, this, token, this.#store.priorityIfHoldingLog('routing'))
    } catch (error) {
      this.#inFlight.delete(token)
      this.#failed(message)
      if (!(error instanceof MqError)) throw error
      this.#log.warn(
        { error: messageOf(error) },
        'could not write finished transactions to the op topic; retrying',
      )
    }
  }

  /**
   * Handles a failed write of an op message. Retries the ops of transactions that another record has ended. Reports
   * rollbacks as failed, because the op message was their only record.
   */
  #failed({ kind, ops }: OpMessage): void {
    for (const op of ops) {
      if (op.done) op.done(false)
      else this.#putLater(kind, op)
    }
  }
}
