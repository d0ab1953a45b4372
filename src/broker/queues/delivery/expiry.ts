import type { MessageList } from '../model/queue.ts'
import type { QueueMessage } from '../model/queue-message.ts'
import type { QueueRules } from '../model/queue-rules.ts'
import type { QueueCursor } from './queue-cursor.ts'

/** The engine time at which a ready message expires. */
export function expiryOf(rules: QueueRules, cursor: QueueCursor, message: QueueMessage): number {
  const { id, storedMs, ttlMs } = message
  if (rules.expires === false || (id < cursor.deliveredEnd && rules.keepsDelivered?.(message)))
    return Number.POSITIVE_INFINITY
  const queueMs = cursor.list.ttlAt(id) ?? rules.ttlMs
  return storedMs + (ttlMs < 0 ? queueMs : Math.min(ttlMs, queueMs))
}

/** Whether messages of a list can be removed without a consumer, by expiry or overflow. */
export function mayExpireOrOverflow(rules: QueueRules, list: MessageList): boolean {
  return list.count > 0 && (mayOverflow(rules) || mayExpire(rules, list))
}

export function mayOverflow({ bytesMax, countMax, overflow }: QueueRules): boolean {
  return overflow === 'dropOldest' && Number.isFinite(Math.min(countMax, bytesMax))
}

export function mayExpire({ expires, ttlMs }: QueueRules, list: MessageList): boolean {
  return expires !== false && (list.mayExpire || list.hasKeptTtl || Number.isFinite(ttlMs))
}
