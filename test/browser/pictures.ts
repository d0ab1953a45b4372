import { setTimeout as sleep } from 'node:timers/promises'
import type { Checks } from './check.ts'

/** The chart needs some history, and the rates of the scene's start must be over. */
const HISTORY_MS = 45_000

/** The picture of the overview for the docs. It runs only with `--only`. */
export const pictures: Checks = {
  async picture({ visitor }) {
    await visitor.menu('Topics')
    await sleep(HISTORY_MS)
    await visitor.menu('Overview')
    await sleep(HISTORY_MS)
    await visitor.screenshot('picture')
  },
}
