import type { Steps } from '../../../base/steps.ts'
import type { TopicRow } from './topic-row.ts'

/** A precomputed plan for replacing all topics of a table, so that applying it needs no lookups by name. */
export interface TopicReplacement<Topic> {
  /** All topics after the replacement, by name. */
  readonly topics: Map<string, Topic>
  /** Topics that stay, and their new rows. */
  readonly kept: Map<Topic, TopicRow>
  readonly added: Topic[]
  readonly removed: string[]
}

/** Compares a table's topics with their replacement rows. System topics always stay. */
export function* planReplacement<Topic extends { readonly isSystem: boolean }>(
  known: ReadonlyMap<string, Topic>,
  rows: ReadonlyMap<string, TopicRow>,
  create: (row: TopicRow) => Topic,
): Steps<TopicReplacement<Topic>> {
  const plan: TopicReplacement<Topic> = { topics: new Map(), kept: new Map(), added: [], removed: [] }
  for (const [name, topic] of known) {
    const row = rows.get(name)
    if (row) plan.kept.set(topic, row)
    if (row || topic.isSystem) plan.topics.set(name, topic)
    else plan.removed.push(name)
    yield
  }
  for (const [name, row] of rows) {
    if (!plan.topics.has(name)) {
      const topic = create(row)
      plan.topics.set(name, topic)
      plan.added.push(topic)
    }
    yield
  }
  return plan
}
