import type { Client } from '../client/client.ts'
import type { Message } from '../client/message/message.ts'
import type { ReceivedMessage } from '../client/message/received-message.ts'
import type {
  Transaction,
  TransactionOptions,
  TransactionOutcome,
  TransactionProducer,
  TransactionResult,
} from '../client/producer/transaction-producer.ts'

/** Methods of a provider with `@TransactionListener`. */
export interface RocketTransactionListener<Argument = unknown> {
  /** Runs the local transaction while the broker holds the message back. An error counts as `unknown`. */
  execute(transaction: Transaction, argument: Argument): TransactionOutcome | Promise<TransactionOutcome>
  /** Returns the result of the local transaction for a message. */
  check(message: ReceivedMessage): TransactionOutcome | Promise<TransactionOutcome>
}

/** Options of `@TransactionListener`. */
export interface TransactionListenerOptions {
  /** Producer group of the transactions. */
  readonly group: string
  /** Name of the connection. Default: `default`. */
  readonly connection?: string
}

const optionsByClass = new WeakMap<object, TransactionListenerOptions>()

/** Lets a provider run and check the transactions of a group. */
export function TransactionListener(options: TransactionListenerOptions): ClassDecorator {
  return (target) => {
    optionsByClass.set(target, options)
  }
}

/** Returns the options of a class's `@TransactionListener` decorator, if it has one. */
export function transactionListenerOptionsOf(target: object): TransactionListenerOptions | undefined {
  return optionsByClass.get(target)
}

/** Sends transactional messages. The listener of their group runs and checks the local transactions. */
export class RocketTransactions {
  readonly #client: Client
  readonly #groups = new Map<
    string,
    { readonly producer: TransactionProducer; readonly listener: RocketTransactionListener }
  >()

  constructor(client: Client) {
    this.#client = client
  }

  /**
   * Sends a message in a transaction.
   * @param argument passed to `execute` of the listener
   * @throws ClientError as `TransactionProducer.send`; Error when the group has no listener
   */
  async send(
    group: string,
    message: Message,
    argument?: unknown,
    options: TransactionOptions = {},
  ): Promise<TransactionResult> {
    const entry = this.#groups.get(group)
    if (!entry) throw new Error(`no provider has @TransactionListener({ group: '${group}' })`)
    const { producer, listener } = entry
    return producer.send(message, (transaction) => listener.execute(transaction, argument), options)
  }

  /** Registers the transaction listener of a producer group. Called when the application starts. */
  add(group: string, listener: RocketTransactionListener): void {
    const producer = this.#client.transactionProducer({ group, check: (message) => listener.check(message) })
    this.#groups.set(group, { producer, listener })
  }
}
