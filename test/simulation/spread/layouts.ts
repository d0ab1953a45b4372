import type { Group } from '../catalogue/joined-groups.ts'

/** The groups of a run. */
export interface Layout {
  readonly name: string
  readonly shapes: readonly Group['shape'][]
  /** Otherwise ASYNC_FLUSH, and `PAGE_CACHE` in Raft groups. */
  readonly isSyncFlush: boolean
}

const SYNC: Layout = {
  name: 'single brokers with SYNC_FLUSH',
  shapes: ['single', 'single', 'single'],
  isSyncFlush: true,
}
const ASYNC: Layout = { ...SYNC, name: 'single brokers with ASYNC_FLUSH', isSyncFlush: false }
const PAIR: Layout = {
  name: 'a sync master with a slave',
  shapes: ['single', 'pair', 'single'],
  isSyncFlush: false,
}
const MIXED: Layout = { name: 'one Raft group', shapes: ['single', 'raft', 'single'], isSyncFlush: true }
const CACHED: Layout = { ...MIXED, name: 'one Raft group with PAGE_CACHE', isSyncFlush: false }
const RAFT: Layout = { name: 'three Raft groups', shapes: ['raft', 'raft', 'raft'], isSyncFlush: true }

export const LAYOUTS = [SYNC, ASYNC, PAIR, MIXED, CACHED, RAFT] as const

/** Replicas cost much more CPU time. The odd periods give each thread of a run the same share of them. */
export function layoutOf(seed: number): Layout {
  if (seed % 75 === 19) return RAFT
  if (seed % 25 === 5) return MIXED
  if (seed % 25 === 8) return PAIR
  if (seed % 25 === 11) return CACHED
  return seed % 3 === 0 ? SYNC : ASYNC
}
