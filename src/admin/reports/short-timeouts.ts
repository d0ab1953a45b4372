import type { VerbContext } from '../verb.ts'
import { ReportingCluster } from './reporting-cluster.ts'

export type HistoryContext = Pick<VerbContext, 'clock' | 'cluster' | 'signal' | 'warn'>

/** Returns a context with short broker timeouts, so that history commands stay usable while brokers hang. */
export function withShortTimeouts(context: VerbContext): HistoryContext {
  const { clock, signal, warn } = context
  return { clock, signal, warn, cluster: new ReportingCluster(context) }
}
