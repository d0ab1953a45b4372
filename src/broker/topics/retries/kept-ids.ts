import { decodeMessage } from '../../../protocol/message/message-codec.ts'
import { COPIED_FROM } from '../../../protocol/message/message-copy.ts'
import { logOffsetOf, offsetMessageIdText } from '../../../protocol/message/message-id.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import { AwaitsRepair } from '../../../store/commit-log/log-damage.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { StoredProperties } from '../message/stored-properties.ts'

/**
 * Consumers identify a message without a unique key by its offset id. When RocketMQ's Java client itself sends it to a
 * retry topic, as an orderly consumer does, the client makes a new key. This restores the id as the key, so that the
 * copy is found by it.
 * @throws the disk's error
 */
export function keepOffsetId(store: MessageStore, properties: StoredProperties): void {
  const { scan } = properties
  const id = scan.optionalText(PropertyName.ORIGIN_MESSAGE_ID)
  if (id === undefined || id === scan.optionalText(PropertyName.UNIQ_KEY)) return
  // A redriven dead letter must keep its key, by which it is recognized.
  if (scan.find(COPIED_FROM) >= 0) return
  if (hasOnlyOffsetId(store, id, scan.optionalText(PropertyName.RETRY_TOPIC)))
    properties.set([[PropertyName.UNIQ_KEY, id]])
}

/** Whether the topic has a message with this offset id (broker address and log offset) and no unique key. */
function hasOnlyOffsetId(store: MessageStore, id: string, topic: string | undefined): boolean {
  const offset = logOffsetOf(id)
  if (offset === undefined) return false
  try {
    const bytes = store.localRecordAt(offset)
    const original = bytes && decodeMessage(bytes)
    if (!original || original.topic !== topic || original.properties.has(PropertyName.UNIQ_KEY)) return false
    return offsetMessageIdText({ host: original.storeHost, offset }) === id
  } catch (error) {
    // The client has sent the whole message, so do not wait for the repair of the original.
    if (error instanceof AwaitsRepair) return false
    throw error
  }
}
