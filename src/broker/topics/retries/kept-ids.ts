import { decodeMessage } from '../../../protocol/message/message-codec.ts'
import { COPIED_FROM } from '../../../protocol/message/message-copy.ts'
import { logOffsetOf, offsetMessageIdText } from '../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { AwaitsRepair } from '../../../store/commit-log/log-damage.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { StoredProperties } from '../message/stored-properties.ts'

/**
 * Consumers know a message without a unique key by its offset id. If RocketMQ's Java client sends it to a retry topic
 * itself, as an orderly consumer does, it makes a new key. This restores the id, so that the copy is found by it.
 * @throws the disk's error
 */
export function keepOffsetId(store: MessageStore, properties: StoredProperties): void {
  const { scan } = properties
  const id = scan.optionalText(PropertyName.ORIGIN_MESSAGE_ID)
  if (id === undefined || id === scan.optionalText(PropertyName.UNIQ_KEY)) return
  // a redriven letter is recognized by the key that it had
  if (scan.find(COPIED_FROM) >= 0) return
  if (isOnlyId(store, id, scan.optionalText(PropertyName.RETRY_TOPIC)))
    properties.set([[PropertyName.UNIQ_KEY, id]])
}

/** Whether the topic has a message with this offset id, and without a unique key. */
function isOnlyId(store: MessageStore, id: string, topic: string | undefined): boolean {
  const offset = logOffsetOf(id)
  if (offset === undefined) return false
  try {
    const bytes = store.localRecordAt(offset)
    const original = bytes && decodeMessage(bytes)
    if (!original || original.topic !== topic || original.properties.has(PropertyName.UNIQ_KEY)) return false
    return offsetMessageIdText({ host: original.storeHost, offset }) === id
  } catch (error) {
    // the client has sent the whole message, so it need not wait for the original
    if (error instanceof AwaitsRepair) return false
    throw error
  }
}
