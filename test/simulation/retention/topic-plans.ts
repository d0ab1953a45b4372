export const TOMBSTONE_MS = 3000

const DAY_MS = 86_400_000

export type Action = 'produce' | 'idempotent' | 'transact' | 'idle' | 'send' | 'timer' | 'trim' | 'recreate'

/** A topic with one queue: its policy, and what its client does. */
export interface TopicPlan {
  readonly name: string
  /** Undefined for a topic without a time setting. */
  readonly keptMs?: number
  readonly keptBytes?: number
  readonly isCompacted?: boolean
  readonly valueBytesMax: number
  /** With weights. */
  readonly actions: Readonly<Partial<Record<Action, number>>>
}

const forever = { keptMs: Number.POSITIVE_INFINITY }

/** Most bytes die early. Those of `trimmed` and `sized` die in segments, next to records that stay. */
export const TOPIC_PLANS: readonly TopicPlan[] = [
  { name: 'plain', valueBytesMax: 100, actions: { produce: 1, send: 2 } },
  { name: 'short', keptMs: 4000, valueBytesMax: 3000, actions: { produce: 4, send: 1, timer: 1 } },
  {
    name: 'long',
    keptMs: 30 * DAY_MS,
    valueBytesMax: 100,
    actions: { idempotent: 1, transact: 2, timer: 2 },
  },
  { name: 'sized', ...forever, keptBytes: 30_000, valueBytesMax: 2000, actions: { produce: 4, send: 1 } },
  { name: 'trimmed', ...forever, valueBytesMax: 4000, actions: { idempotent: 5, transact: 2, trim: 1 } },
  { name: 'idle', ...forever, valueBytesMax: 300, actions: { idle: 2, produce: 1 } },
  { name: 'recreated', ...forever, valueBytesMax: 4000, actions: { produce: 7, send: 1, recreate: 1 } },
  {
    name: 'table',
    ...forever,
    isCompacted: true,
    valueBytesMax: 1500,
    actions: { idempotent: 9, transact: 6, send: 3, idle: 1 },
  },
]

/** Has only the transaction of `RetentionLoad.hold`. */
export const HELD_PLAN: TopicPlan = { name: 'held', ...forever, valueBytesMax: 300, actions: {} }

/** The settings of a topic, with Kafka's names. */
export function configsOf(
  { isCompacted, keptBytes, keptMs }: TopicPlan,
  isWhole: boolean,
): { name: string; value: string }[] {
  const configs = {
    ...(!isWhole && { 'ternmq.whole.batches': false }),
    ...(keptMs !== undefined && { 'retention.ms': Number.isFinite(keptMs) ? keptMs : -1 }),
    ...(keptBytes !== undefined && { 'retention.bytes': keptBytes }),
    ...(isCompacted && {
      'cleanup.policy': 'compact',
      'max.compaction.lag.ms': 2000,
      'delete.retention.ms': TOMBSTONE_MS,
    }),
  }
  return Object.entries(configs).map(([name, value]) => ({ name, value: String(value) }))
}
