// What only Kafka clients need. scripts/bundle.mjs puts it into a bundle of its own, so that a server starts
// without it. Import it only with `import()`.
export { CallNotes } from './call-notes.ts'
export { useOf } from './cluster/entry.ts'
export { NodeHistory } from './cluster/node-history.ts'
export { ClusterGateway } from './cluster-gateway.ts'
export { GroupMembership } from './group-membership.ts'
