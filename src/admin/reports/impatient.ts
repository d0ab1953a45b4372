import type { VerbContext } from '../verb.ts'
import { Survey } from './survey.ts'

export type HistoryContext = Pick<VerbContext, 'clock' | 'cluster' | 'signal' | 'warn'>

/** These lists are read when something is wrong, so a silent broker must not hold them up. */
export function impatient(context: VerbContext): HistoryContext {
  const { clock, signal, warn } = context
  return { clock, signal, warn, cluster: new Survey(context) }
}
