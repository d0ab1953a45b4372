// The code that only Kafka clients need. scripts/bundle.mjs puts it into a separate bundle, so that a server starts
// without it. Import it only with `import()`.
export { CallStats } from './call-stats.ts'
export { kafkaUsageOf } from './cluster/cluster-join.ts'
export { NodeHistory } from './cluster/node-history.ts'
export { ClusterGateway } from './cluster-gateway.ts'
export { GroupMembership } from './group-membership.ts'
