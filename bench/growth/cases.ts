import { exportAndApply, groupList, redrive, topicList } from './command-loads.ts'
import type { Cost, GrownServer } from './grown-server.ts'
import { joiningMembers, keySearch, newTopic } from './request-loads.ts'

/** An operation with its limit. Its sizes are measured in this order, on one server. */
interface GrowthCase {
  readonly name: string
  readonly about: string
  readonly sizes: readonly [number, number, number]
  readonly limitMs: number
  readonly measure: (server: GrownServer, size: number) => Promise<Cost>
}

export const cases: readonly GrowthCase[] = [
  {
    name: 'new-topic',
    about: 'one new topic beside N others: slowest send',
    sizes: [500, 5000, 50_000],
    limitMs: 20,
    measure: newTopic,
  },
  {
    name: 'key-search',
    about: 'search for a key of N messages in an earlier period',
    sizes: [3000, 30_000, 300_000],
    limitMs: 50,
    measure: keySearch,
  },
  {
    name: 'topic-list',
    about: '`topic list`, N topics',
    sizes: [500, 5000, 50_000],
    limitMs: 2000,
    measure: topicList,
  },
  {
    name: 'group-list',
    about: '`group list`, N groups',
    sizes: [10, 100, 1000],
    limitMs: 1000,
    measure: groupList,
  },
  {
    name: 'members',
    about: "N members join one group: broker's CPU",
    sizes: [30, 100, 300],
    limitMs: 1000,
    measure: joiningMembers,
  },
  {
    name: 'export-apply',
    about: '`export`, then `apply`, N topics',
    sizes: [100, 1000, 10_000],
    limitMs: 5000,
    measure: exportAndApply,
  },
  {
    name: 'redrive',
    about: '`dlq redrive`, N messages',
    sizes: [100, 1000, 10_000],
    limitMs: 2000,
    measure: redrive,
  },
]
