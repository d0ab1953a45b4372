import { int32At } from '../../../../protocol/bytes/big-endian.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { D } from '../codec/descriptors.ts'
import type { Reader } from '../codec/reader.ts'

interface DeliveryState {
  /** The delivery's outcome. Undefined if the state is not terminal. */
  readonly verdict: Verdict | undefined
  readonly transactionId: number | undefined
  /** Whether the outcome is `modified` with annotations. */
  readonly isAnnotated?: boolean
}

const NO_STATE: DeliveryState = { verdict: undefined, transactionId: undefined }

export function readState(reader: Reader): DeliveryState {
  const kind = reader.descriptor()
  if (kind < 0) return NO_STATE
  const fields = reader.list()
  if (kind !== D.transactionalState) return stateOf(kind, fields, undefined)
  const transactionId = readTransactionId(fields)
  return stateOf(fields.descriptor(), fields.list(), transactionId)
}

function stateOf(outcome: number, fields: Reader, transactionId: number | undefined): DeliveryState {
  const verdict = verdictOf(outcome, fields)
  return { verdict, transactionId, isAnnotated: outcome === D.modified && fields.map().hasMore }
}

/** Reads a transaction id. @returns -1 if it does not have the broker's format */
export function readTransactionId(fields: Reader): number {
  const id = fields.binary()
  return id?.length === 4 ? int32At(id, 0) >>> 0 : -1
}

function verdictOf(outcome: number, fields: Reader): Verdict | undefined {
  if (outcome === D.accepted) return 'consumed'
  if (outcome === D.rejected) return 'rejected'
  if (outcome === D.released) return 'released'
  if (outcome !== D.modified) return undefined
  const [isFailed, isUndeliverableHere] = [fields.flag(), fields.flag()]
  // Reject it, because a queue cannot withhold a message from just one consumer.
  if (isUndeliverableHere) return 'rejected'
  return isFailed ? 'returned' : 'released'
}
