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
