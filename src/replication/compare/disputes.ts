import type { MessageStore } from '../../store/message-store.ts'
import { MASTER, type ReplicaCalls } from '../calls/replica-calls.ts'
import { fieldsOf, jsonOf } from './compared-log.ts'

/** Responds to `looksLikeDamage`. */
export function serveDisputes(calls: Pick<ReplicaCalls, 'serve'>, { mender }: MessageStore): void {
  calls.serve('recordOutline', (request) => mender.disputed.outlineAt(fieldsOf(request).integer('recordAt')))
}

/**
 * Whether a record of this slave differs from that of its master in only one byte. An operator must choose the intact copy:
 * a replica that has copied damage has a valid checksum for it.
 * @throws errors of disk and network
 */
export async function looksLikeDamage(
  calls: Pick<ReplicaCalls, 'call'>,
  { mender }: MessageStore,
  recordAt: number,
): Promise<boolean> {
  const outline = await calls.call(MASTER, 'recordOutline', jsonOf({ recordAt }))
  return mender.disputed.differsInOneByte(recordAt, outline)
}
