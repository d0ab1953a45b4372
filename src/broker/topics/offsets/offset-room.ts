import { MqError } from '../../../base/errors.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Metadata } from '../../tables/metadata/metadata.ts'

/** Checks that the disk has room for an offset commit. @throws MqError notWritable if a kill would lose the commit */
export function requireOffsetRoom({
  metadata,
  store,
}: {
  readonly metadata: Metadata
  readonly store: MessageStore
}): void {
  if (!metadata.hasRoom) throw new MqError('notWritable', `offsets cannot be stored: ${store.refusal}`)
}
