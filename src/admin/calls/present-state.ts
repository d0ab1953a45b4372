import { MqError } from '../../base/errors.ts'
import type { Row } from '../verb.ts'
import { type Call, callOf, commandOf } from './call.ts'
import { callErrorOf } from './call-error.ts'

/** The current state of the thing that a change would modify, shown in the change's preview. */
export interface PresentState {
  readonly rows: readonly Row[]
  /** A sentence that describes the rows, or says why there are none. */
  readonly about: string
}

/**
 * Reads the current state for a change's preview, if the command needs that. The user may lack read permission.
 * @param rowsOf runs a read-only call
 */
export async function presentStateOf(
  { given, offer: { present } }: Call,
  rowsOf: (call: Call) => Promise<readonly Row[]>,
): Promise<PresentState | undefined> {
  if (!present) return undefined
  const { by, offer, renamed = {} } = present
  const options = Object.keys(offer.options).map((name) => [name, given[renamed[name] ?? name]])
  const call = callOf(offer, Object.fromEntries(options))
  try {
    const rows = (await rowsOf(call)).filter((row) => !by || String(row[by]) === given[by])
    const none = `${commandOf(call)} shows nothing${by ? ` with this ${by}` : ''}.`
    return { rows, about: rows.length > 0 ? 'The rows show the state before the change.' : none }
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    return { rows: [], about: callErrorOf(error, call).message }
  }
}
