import type { Steps } from '../../../base/steps.ts'
import type { TopicRow } from './topic-row.ts'

/** What it takes to give a table other topics. With it, that needs no search for each name. */
export interface TopicReplacement<Topic> {
  /** All topics afterwards, by name. */
  readonly topics: Map<string, Topic>
  /** Topics that stay, and their new rows. */
  readonly kept: Map<Topic, TopicRow>
  readonly added: Topic[]
  readonly removed: string[]
}

/** Compares the topics of a table with those that it is to have. System topics stay in any case. */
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
