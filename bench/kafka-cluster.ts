// Measures Kafka's Java client on clusters: two groups beside one, commits across groups, and a Raft group beside
// three nodes of Kafka.
import { measureCommits, measureGroups, measureReplicas } from './kafka/cluster-parts.ts'
import { runParts } from './parts/bench.ts'

const PARTS = { groups: measureGroups, commits: measureCommits, replicas: measureReplicas } as const

await runParts({ name: 'kafka-cluster', parts: PARTS, peers: { base: 'base' } })
