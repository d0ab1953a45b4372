import type { TestContext } from 'node:test'

/** Checks by their names. They run in order, and share a server. */
export type Scenarios = Readonly<Record<string, (t: TestContext) => Promise<unknown>>>

/** From the command line. */
export interface Sizes {
  readonly isFull: boolean
  readonly kills: number
}
