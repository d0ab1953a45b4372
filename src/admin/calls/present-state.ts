import { MqError } from '../../base/errors.ts'
import type { Row } from '../verb.ts'
import { type Call, callOf, commandOf } from './call.ts'
import { callErrorOf } from './call-error.ts'
import { offerNamed } from './offers.ts'

/** A verb that reads what a change is about. It gets the options of the change that it has too. */
interface Reading {
  readonly words: string
  /** Names of its options, with those of the change, where they differ. */
  readonly renamed?: Readonly<Record<string, string>>
  /** Keeps only the rows that have the value of this option. */
  readonly by?: string
}

const TOPIC: Reading = { words: 'topic summary' }
const USER: Reading = { words: 'acl users' }
const RIGHTS: Reading = { words: 'acl list' }

/** The readings of changes whose previews are only a text. */
export const readings: Readonly<Record<string, Reading>> = {
  'offset undo': { words: 'offset changes', by: 'id' },
  'offset clone': { words: 'offset show', renamed: { group: 'to' } },
  'group create': { words: 'group config' },
  'group delete': { words: 'group summary' },
  'topic create': TOPIC,
  'topic perm': TOPIC,
  'topic delete': TOPIC,
  'message send': TOPIC,
  'broker set': { words: 'broker config' },
  'broker promote': { words: 'broker replication' },
  'acl create-user': USER,
  'acl update-user': USER,
  'acl delete-user': USER,
  'acl grant': RIGHTS,
  'acl change': RIGHTS,
  'acl revoke': RIGHTS,
}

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
  { given, offer: { words } }: Call,
  rowsOf: (call: Call) => Promise<readonly Row[]>,
): Promise<PresentState | undefined> {
  const reading = readings[words]
  const offer = reading && offerNamed(reading.words)
  if (!reading || !offer) return undefined
  const { by, renamed = {} } = reading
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
