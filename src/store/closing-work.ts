import { messageOf } from '../base/errors.ts'
import type { Host } from '../base/host.ts'

/**
 * Waits for disk work, up to a limit.
 * @returns whether it succeeded in time
 */
export async function succeedsWithin(host: Host, limitMs: number, work: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = host.clock.after(limitMs, () => {
      host.log.warn({ limitMs }, 'the disk is too slow; closing the store without waiting for it')
      resolve(false)
    })
    const settled = (isGood: boolean): void => {
      timer.cancel()
      resolve(isGood)
    }
    work.then(
      () => settled(true),
      (error) => {
        host.log.error({ error: messageOf(error) }, 'could not close the store cleanly')
        settled(false)
      },
    )
  })
}
