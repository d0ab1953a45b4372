import { MqError } from '../../base/errors.ts'
import type { Row } from '../verb.ts'
import { type Call, callOf, commandOf } from './call.ts'
import { callErrorOf } from './call-error.ts'

/** What is there before a change. */
export interface PresentState {
  readonly rows: readonly Row[]
  /** Describes the rows, or why there are none. */
  readonly about: string
}

/**
 * Undefined if the preview of the verb is enough. A user may be allowed to change what it may not read.
 * @param rowsOf runs a call that only reads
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
