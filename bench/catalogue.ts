// Measures the catalogue: how soon a change reaches all groups, what 50,000 topics cost a broker that catches up,
// what a member needs, and whether a lone broker pays for any of it.
import { measureChanges } from './catalogue/changes.ts'
import { measureLoneBroker } from './catalogue/lone-broker.ts'
import { measureManyTopics } from './catalogue/many-topics.ts'
import { measureMemberCopy } from './catalogue/member-copy.ts'
import { runParts } from './parts/bench.ts'

const PARTS = {
  lone: measureLoneBroker,
  changes: measureChanges,
  topics: measureManyTopics,
  copy: measureMemberCopy,
} as const

await runParts({ name: 'catalogue', parts: PARTS, peers: { other: 'other checkout' } })
