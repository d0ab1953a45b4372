import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Binding } from '../types/definitions.ts'
import type { MessageFormat } from '../types/message-format.ts'
import type { Table } from '../types/table.ts'
import type { Link, Source } from './binding-graph.ts'
import type { SmallSet } from './small-set.ts'

/** A message that is being routed through exchanges. */
export interface RoutingPass {
  readonly message: QueueMessage
  readonly format: MessageFormat
  /** The message's headers, decoded on first use. */
  readonly headers: Table
  follow(links: SmallSet<Link>): void
}

/** The routing logic of an exchange type. Its checks throw HostError preconditionFailed. */
export interface ExchangeType {
  readonly argumentNames?: readonly string[]
  checkArguments?(table: Table): void
  checkBinding?(binding: Binding): void
  /**
   * Calls `walk.follow` for the bindings that match the message.
   * @param table the exchange's arguments
   */
  route(source: Source, walk: RoutingPass, table: Table): void
}
