import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Scope } from '../../base/scope.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { KeeperLink } from '../../broker/tables/catalogue/shared-changes.ts'
import type { HeadCall } from '../../protocol/catalogue/calls.ts'
import type { Commit, CommitResult } from '../../protocol/catalogue/commit.ts'
import type { KeeperPort } from './remote-keeper.ts'
import { type SurveyParts, scaledWaitMs } from './survey.ts'

/** Total time for retrying a call to the keeper. It covers most elections, and ends before clients time out. */
const RETRIES_MS_MAX = 1500
const RETRY_MS = 50

interface RetryingKeeperLinkParts extends Pick<SurveyParts, 'timing'> {
  readonly host: Pick<Host, 'clock'>
  readonly scope: Scope
  /** Returns the current catalogue keeper, local or remote. */
  readonly keeper: () => KeeperPort
  readonly caller: () => HeadCall
}

/** Retries calls to the catalogue keeper where that is safe. Its errors say whether a change was recorded. */
export class RetryingKeeperLink implements KeeperLink {
  readonly #parts: RetryingKeeperLinkParts

  constructor(parts: RetryingKeeperLinkParts) {
    this.#parts = parts
  }

  async head(): Promise<number> {
    const { conflict, revision } = await this.#withRetries((keeper) =>
      keeper.head(this.#parts.caller()),
    ).catch((error) => {
      throw keeperUnavailableError(error)
    })
    if (conflict !== '') throw new MqError('refused', `this broker cannot change the catalogue: ${conflict}`)
    return revision
  }

  async commit(commit: Commit): Promise<CommitResult> {
    const wasNotTried = (error: unknown): boolean => isErrorOfKind(error, 'busy', 'notLeader')
    try {
      return await this.#withRetries((keeper) => keeper.commit(commit), wasNotTried)
    } catch (cause) {
      if (wasNotTried(cause)) throw keeperUnavailableError(cause)
      if (isErrorOfKind(cause, 'refused', 'invalidParameter')) throw cause
      throw new MqError(
        'timeout',
        `the change may or may not be recorded in the catalogue (${messageOf(cause)}). Check the result before you repeat it`,
        { cause },
      )
    }
  }

  async reach(revision: number, reach: 'all' | 'live'): Promise<void> {
    const isForAll = reach === 'all'
    const { missed } = await this.#withRetries((keeper) => keeper.reach({ revision, isForAll })).catch(
      (error) => ({
        missed: [`the other groups (${messageOf(error)})`],
      }),
    )
    if (isForAll && missed.length > 0)
      throw new MqError(
        'timeout',
        `the change is recorded, but not confirmed by ${firstFew(missed).join(', ')}. They can serve clients without it until they reach the keeper or stop`,
      )
  }

  async #withRetries<Result>(
    call: (keeper: KeeperPort) => Promise<Result>,
    isSafe: (error: unknown) => boolean = () => true,
  ): Promise<Result> {
    const { host, keeper, scope } = this.#parts
    for (
      const dueMs = host.clock.monoMs() + scaledWaitMs(this.#parts, RETRIES_MS_MAX);
      ;
      await scope.sleep(RETRY_MS)
    ) {
      try {
        return await call(keeper())
      } catch (error) {
        if (!isSafe(error) || scope.isClosed || host.clock.monoMs() >= dueMs) throw error
      }
    }
  }
}

export function isErrorOfKind(error: unknown, ...kinds: MqError['kind'][]): boolean {
  return error instanceof MqError && kinds.includes(error.kind)
}

function keeperUnavailableError(cause: unknown): MqError {
  return new MqError(
    'busy',
    `the keeper of the catalogue is unavailable (${messageOf(cause)}). Nothing was changed`,
    { cause },
  )
}
