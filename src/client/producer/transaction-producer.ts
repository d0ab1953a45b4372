import { messageOf } from '../../base/errors.ts'
import { parseOffsetMessageId } from '../../protocol/message/message-id.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import { abortable } from '../async/abortable.ts'
import {
  callback,
  check,
  checkGroupName,
  checkOptions,
  milliseconds,
  oneOf,
  type RulesOf,
  required,
  signalOf,
  text,
} from '../checks.ts'
import { ClientError } from '../client-error.ts'
import type { EndTransaction } from '../cluster/broker-requests.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { CheckRequest, TransactionChecker } from '../cluster/push-handlers.ts'
import type { Message } from '../message/message.ts'
import { checkMessage, encodeProperty } from '../message/prepared-message.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import type { SendResult } from '../message/send-result.ts'
import { PRODUCER_RULES, Producer, type ProducerOptions, type SendOptions } from './producer.ts'

/**
 * Result of the local transaction. After `unknown` the broker checks again, every 30 s and up to 15
 * times unless configured otherwise.
 */
export type TransactionOutcome = 'commit' | 'rollback' | 'unknown'

/** The argument that the function for the local transaction receives. */
export interface Transaction {
  /** The message id. Store it with your data to look up the result in `check`. */
  readonly transactionId: string
  readonly message: Message
  /** Where the broker has stored the half message, which is not delivered yet. */
  readonly stored: SendResult
}

/** Runs the local transaction while the broker holds the message back. */
export type TransactionExecution = (
  transaction: Transaction,
) => TransactionOutcome | Promise<TransactionOutcome>

/** Returns the result of the local transaction for a message. An error counts as `unknown`. */
export type TransactionCheck = (message: ReceivedMessage) => TransactionOutcome | Promise<TransactionOutcome>

/** Options of a transaction producer. */
export interface TransactionProducerOptions extends ProducerOptions {
  /** Producer group. Each of its clients must be able to check the transactions of the others. */
  readonly group: string
  /** Called when the broker has no result of a local transaction. */
  readonly check: TransactionCheck
}

/** Options of a single transaction. */
export interface TransactionOptions extends SendOptions {
  /**
   * How long the broker waits before its first check, in milliseconds, rounded up to whole seconds.
   * Default: the `transactionTimeOut` of the broker (6 s).
   */
  readonly checkAfterMs?: number
}

/** Result of a transactional send. */
export type TransactionResult = SendResult & {
  /** The message id. */
  readonly transactionId: string
  /** Result of the local transaction. */
  readonly outcome: TransactionOutcome
  /** Error of the local transaction. `outcome` is `unknown` then. */
  readonly error?: unknown
}

const outcomeFlags: Readonly<Record<TransactionOutcome, number>> = {
  commit: MessageSysFlag.TRANSACTION_COMMIT,
  rollback: MessageSysFlag.TRANSACTION_ROLLBACK,
  unknown: 0,
}

const transactionRules: RulesOf<TransactionProducerOptions> = {
  ...PRODUCER_RULES,
  group: required(text),
  check: required(callback),
}

const outcomeRule = oneOf('commit', 'rollback', 'unknown')

/**
 * Sends messages that are delivered only if a local transaction commits. The broker stores the
 * message, the local transaction runs, and its result is sent to the broker. If the broker receives
 * no result, it checks.
 */
export class TransactionProducer implements TransactionChecker {
  readonly group: string
  readonly #instance: ClientInstance
  readonly #producer: Producer
  readonly #check: TransactionCheck

  /**
   * @param onClosed called when the producer is closed
   * @throws ClientError invalidParameter for an invalid option, or when this client already has
   *   a transaction producer of the group
   */
  constructor(
    instance: ClientInstance,
    options: TransactionProducerOptions,
    onClosed: () => void = () => undefined,
  ) {
    checkOptions(options, transactionRules)
    const { group } = options
    checkGroupName(group)
    this.#instance = instance
    this.#check = options.check
    this.group = group
    instance.addChecker(group, this)
    try {
      this.#producer = new Producer(instance, options, onClosed)
    } catch (error) {
      instance.removeChecker(group)
      throw error
    }
    // Connect now: after a crash, brokers may hold half messages that they need to check with this producer.
    void instance.heartbeats.includeAllMasters()
  }

  /**
   * Sends a message in a transaction.
   * @param execute the local transaction; an error counts as `unknown`
   * @throws as `Producer.send`: then the local transaction did not run
   */
  async send(
    message: Message,
    execute: TransactionExecution,
    options: TransactionOptions = {},
  ): Promise<TransactionResult> {
    checkMessage(message)
    check('execute', execute, callback)
    const signal = signalOf(options)
    const { checkAfterMs, ...sendOptions } = options
    if (checkAfterMs !== undefined) check('checkAfterMs', checkAfterMs, milliseconds)
    await abortable(this.#instance.heartbeatMasters(message.topic), signal)
    const extra = {
      properties: halfProperties(this.group, checkAfterMs),
      sysFlag: MessageSysFlag.TRANSACTION_PREPARED,
    }
    const stored = await this.#producer.sendWith(message, sendOptions, { kind: 'half', extra })
    // Look up the broker now, because a static topic's queue can move during the transaction.
    const brokerName = this.#instance.routes.brokerNameOf(stored.queue)
    const transactionId = stored.messageId
    const result = await this.#execute({ transactionId, message, stored }, execute)
    const { offset } = parseOffsetMessageId(stored.offsetMessageId)
    await this.#sendOutcome(brokerName, undefined, {
      producerGroup: this.group,
      topic: message.topic,
      messageId: transactionId,
      commitLogOffset: offset,
      halfQueueOffset: stored.queueOffset,
      outcomeFlag: outcomeFlags[result.outcome],
      isCheck: false,
    })
    return { ...stored, transactionId, ...result }
  }

  /**
   * Called when the broker checks a transaction.
   * @internal
   */
  async checked(message: ReceivedMessage, request: CheckRequest): Promise<void> {
    let outcome: TransactionOutcome = 'unknown'
    try {
      const result = await this.#check(message)
      check('the result of check', result, outcomeRule)
      outcome = result
    } catch (error) {
      const fields = { group: this.group, messageId: message.messageId, error: messageOf(error) }
      this.#instance.host.log.warn(fields, 'checking a transaction failed; the broker will check again')
    }
    await this.#sendOutcome(request.brokerName, request.address, {
      producerGroup: this.group,
      topic: message.topic,
      messageId: message.messageId,
      commitLogOffset: request.commitLogOffset,
      halfQueueOffset: request.halfQueueOffset,
      outcomeFlag: outcomeFlags[outcome],
      isCheck: true,
    })
  }

  /** Accepts no more messages and waits for those in flight. Then the other clients of the group answer checks. */
  async close(): Promise<void> {
    await this.#producer.close()
    this.#instance.removeChecker(this.group)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** Runs the local transaction. If the half message is not safely stored, rolls back, like RocketMQ's client. */
  async #execute(
    transaction: Transaction,
    execute: TransactionExecution,
  ): Promise<{ outcome: TransactionOutcome; error?: unknown }> {
    if (transaction.stored.status !== 'SEND_OK') return { outcome: 'rollback' }
    try {
      const outcome = await execute(transaction)
      check('the result of execute', outcome, outcomeRule)
      return { outcome }
    } catch (error) {
      return { outcome: 'unknown', error }
    }
  }

  /** Sends the transaction's result. If that fails, the broker checks the transaction later. */
  async #sendOutcome(brokerName: string, address: string | undefined, end: EndTransaction): Promise<void> {
    const { routes, brokers, host } = this.#instance
    const master = routes.masterOf(brokerName) ?? address
    try {
      if (master === undefined) {
        throw new ClientError('connectionLost', `the address of broker ${brokerName} is unknown`)
      }
      await brokers.endTransaction(master, end)
    } catch (error) {
      const fields = { group: this.group, messageId: end.messageId, error: messageOf(error) }
      host.log.warn(fields, 'could not send the result of a transaction; the broker will check it')
    }
  }
}

function halfProperties(group: string, checkAfterMs: number | undefined): string {
  const text = encodeProperty(PropertyName.TRAN_MSG, 'true') + encodeProperty(PropertyName.PGROUP, group)
  if (checkAfterMs === undefined) return text
  const seconds = String(Math.ceil(checkAfterMs / 1000))
  return text + encodeProperty(PropertyName.CHECK_IMMUNITY_TIME_IN_SECONDS, seconds)
}
