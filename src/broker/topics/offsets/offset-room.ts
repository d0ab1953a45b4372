import { MqError } from '../../../base/errors.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Metadata } from '../../tables/metadata/metadata.ts'

/** @throws MqError notWritable if the disk is too full to store an offset commit, so that a kill would lose it */
export function requireOffsetRoom({
  metadata,
  store,
}: {
  readonly metadata: Metadata
  readonly store: MessageStore
}): void {
  if (!metadata.hasRoom) throw new MqError('notWritable', `offsets cannot be stored: ${store.refusal}`)
}
