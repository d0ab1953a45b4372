import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, type ReplicaCalls } from '../calls/replica-calls.ts'
import { fieldsOf, jsonOf } from './compared-log.ts'

/**
 * Why a master and its slave have different records at an offset.
 * - `settled`: one copy is damaged, and its repair has begun.
 * - `undecided`: one copy is damaged, and an operator must choose.
 * - `diverged`: they are different messages.
 */
type Outcome = 'settled' | 'undecided' | 'diverged'

/** Responds to `dispute`. */
export function serveDisputes(calls: Pick<ReplicaCalls, 'serve'>, { checksums, mender }: MessageStore): void {
  calls.serve('recordOutline', (request) => mender.disputed.outlineAt(fieldsOf(request).integer('recordAt')))
  calls.serve('disputedByte', (request) => {
    const fields = fieldsOf(request)
    const byte = {
      recordAt: fields.integer('recordAt'),
      at: fields.integer('at'),
      bits: fields.integer('bits'),
    }
    const isOriginal = checksums.isOriginal(byte.at)
    return jsonOf({ isOriginal, hasConceded: fields.flag('isOriginal') && mender.disputed.concede(byte) })
  })
}

/**
 * Called by a slave. Two replicas have no majority, so the copy with an original checksum counts.
 * @throws errors of disk and network
 */
export async function dispute(
  calls: Pick<ReplicaCalls, 'call'>,
  { checksums, mender }: MessageStore,
  recordAt: number,
): Promise<Outcome> {
  const byte = mender.disputed.compare(
    recordAt,
    await calls.call(MASTER, 'recordOutline', jsonOf({ recordAt })),
  )
  if (!byte) return 'diverged'
  const request = jsonOf({ ...byte, isOriginal: checksums.isOriginal(byte.at) })
  const master = fieldsOf(await calls.call(MASTER, 'disputedByte', request))
  const isSettled = master.flag('hasConceded') || (master.flag('isOriginal') && mender.disputed.concede(byte))
  return isSettled ? 'settled' : 'undecided'
}
