import type { ReplicaTables } from '../replica-tables.ts'

/** All state of a broker that is not in its commit log. */
export type RaftTables = Pick<ReplicaTables, 'contents' | 'follow' | 'take' | 'apply'>
