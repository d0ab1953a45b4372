import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Binding } from '../types/definitions.ts'
import type { MessageFormat } from '../types/message-format.ts'
import type { Table } from '../types/table.ts'
import type { Link, Source } from './binding-graph.ts'
import type { Few } from './few.ts'

/** A message on its way through exchanges. */
export interface Walk {
  readonly message: QueueMessage
  readonly format: MessageFormat
  /** Decoded at the first use. */
  readonly headers: Table
  follow(links: Few<Link>): void
}

/** The checks throw HostError preconditionFailed. */
export interface ExchangeType {
  readonly argumentNames?: readonly string[]
  checkArguments?(table: Table): void
  checkBinding?(binding: Binding): void
  /**
   * Follows the bindings that match.
   * @param table the arguments of the exchange
   */
  route(source: Source, walk: Walk, table: Table): void
}
