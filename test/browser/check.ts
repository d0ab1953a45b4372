import { setTimeout as sleep } from 'node:timers/promises'
import type { BrowserContextOptions } from 'playwright-core'
import type { Scene } from './scene.ts'
import type { Visitor } from './visitor.ts'

export interface CheckParts {
  readonly scene: Scene
  /** The super user, at 1280 px, on the overview. */
  readonly visitor: Visitor
  /** Opens another browser window without a login. It is closed after the check. */
  another(options?: BrowserContextOptions, url?: string): Promise<Visitor>
}

/** Checks by their names. */
export type Checks = Readonly<Record<string, (parts: CheckParts) => Promise<void>>>

const POLL_MS = 100
const POLLS_MAX = 300

/** Repeats assertions about the cluster until they hold. */
export async function eventually(assertion: () => unknown): Promise<void> {
  for (let polls = 0; ; polls++)
    try {
      await assertion()
      return
    } catch (error) {
      if (polls === POLLS_MAX) throw error
      await sleep(POLL_MS)
    }
}
