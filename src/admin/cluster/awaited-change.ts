import { ClientError } from '../../client/client-error.ts'
import { pause, type VerbContext } from '../verb.ts'

const POLL_MS = 100

/** How long to wait for a role or member change in a broker group. A new leader may have to open a large store. */
const CHANGE_MS_MAX = 30_000

/**
 * Polls until a change of a replicated group is complete.
 * @throws ClientError timeout, with `failure`
 */
export async function awaitChange<Result>(
  context: VerbContext,
  look: () => Promise<Result | undefined | false>,
  failure: string,
): Promise<Result> {
  const { clock, signal } = context
  const untilMs = clock.monoMs() + CHANGE_MS_MAX
  for (;;) {
    const result = await look()
    if (result) return result
    if (clock.monoMs() > untilMs)
      throw new ClientError(
        'timeout',
        `${failure} within ${CHANGE_MS_MAX / 1000} s. That may still happen: check the members with ternmq broker replication.`,
      )
    await pause(context, POLL_MS)
    signal.throwIfAborted()
  }
}
