import { type Reason, Refusal } from '../../jms/model/refusal.ts'
import { D } from '../codec/descriptors.ts'
import type { Writer } from '../codec/writer.ts'

const CONDITIONS: Readonly<Record<Reason, string>> = {
  security: 'unauthorized-access',
  clientId: 'invalid-field',
  selector: 'invalid-field',
  destination: 'not-found',
  locked: 'resource-locked',
  resource: 'resource-limit-exceeded',
  rolledBack: 'transaction:rollback',
  unsupported: 'not-implemented',
  invalid: 'precondition-failed',
  unavailable: 'connection:forced',
  internal: 'internal-error',
}

/** Error descriptions are cut to this size, so that an error fits into the smallest allowed frame. */
const DESCRIPTION_BYTES_MAX = 360

/** A refusal with a specific AMQP 1.0 error condition. */
export class ConditionError extends Refusal {
  readonly condition: string

  constructor(condition: string, message: string) {
    super('invalid', message)
    this.condition = condition
  }
}

export function writeError(writer: Writer, refusal: Refusal | undefined): Writer {
  if (!refusal) return writer
  writer
    .list(D.error)
    .symbol(`amqp:${refusal instanceof ConditionError ? refusal.condition : CONDITIONS[refusal.reason]}`)
  writer.text(Buffer.from(refusal.message).toString('utf8', 0, DESCRIPTION_BYTES_MAX))
  if (refusal.reason === 'clientId') writer.map().symbol('invalid-field').symbol('container-id').end()
  return writer.end()
}
