import { MqError } from '../../../base/errors.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { Metadata } from '../../tables/metadata/metadata.ts'

/** @throws MqError notWritable if a commit would not survive a kill, because a full disk has no space left for it */
export function requireOffsetRoom({
  metadata,
  store,
}: {
  readonly metadata: Metadata
  readonly store: MessageStore
}): void {
  if (!metadata.hasRoom) throw new MqError('notWritable', `offsets cannot be stored: ${store.refusal}`)
}
