import assert from 'node:assert/strict'
import { untilOrTimeout } from '../../harness/eventually.ts'
import type { Site } from '../group.ts'
import type { Protocol } from '../releases.ts'

/** What a client requires of a broker. */
export interface Needs {
  /** The lowest feature level. */
  readonly level: number
  readonly protocols: readonly Protocol[]
  readonly needsUsers?: boolean
}

/** One kind of data that clients leave in a store. */
export interface Sample extends Needs {
  readonly about: string
  /** Whether it prevents that its log file is sorted into segments. */
  readonly holdsLog?: boolean
  /** @param name is unique in the cluster. All names of the sample begin with it */
  write(site: Site, name: string): Promise<Check>
}

/** Reads all data of a sample. It consumes and writes, so it can run once for each copy of the store. */
export type Check = (site: Site) => Promise<void>

/** What a check sends last. Whatever a store has wrongly kept arrives before it. */
export const END = 'end'

export function allows(site: Site, level: number, needs: Needs): boolean {
  const hasPorts = needs.protocols.every((protocol) => site.protocols.includes(protocol))
  return needs.level <= level && hasPorts && (site.user !== undefined || !needs.needsUsers)
}

/** Waits for the expected items, and compares them. */
export async function expectReceived<Item>(
  { t }: Site,
  received: readonly Item[],
  expected: readonly Item[],
): Promise<void> {
  const isComplete = (): boolean => received.length >= expected.length
  await untilOrTimeout(isComplete, { withinMs: 60_000, everyMs: 10, signal: t.signal })
  assert.deepEqual(received, expected)
}
