import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import type { Scope } from '../../base/scope.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { KeeperLink } from '../../broker/tables/catalogue/shared-changes.ts'
import type { HeadCall } from '../../protocol/catalogue/calls.ts'
import type { Commit, Committed } from '../../protocol/catalogue/commit.ts'
import type { KeeperPort } from './remote-keeper.ts'
import { type SurveyParts, waitMs } from './survey.ts'

/** Covers a hand-over and most elections, and ends before clients give up. */
const RETRIES_MS_MAX = 1500
const RETRY_MS = 50

interface Parts extends Pick<SurveyParts, 'timing'> {
  readonly host: Pick<Host, 'clock'>
  readonly scope: Scope
  /** Returns the present keeper. */
  readonly keeper: () => KeeperPort
  readonly caller: () => HeadCall
}

/** Repeats calls to the keeper where that is safe. Its errors say whether a change was recorded. */
export class Link implements KeeperLink {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async head(): Promise<number> {
    const { conflict, revision } = await this.#repeated((keeper) => keeper.head(this.#parts.caller())).catch(
      (error) => {
        throw unavailable(error)
      },
    )
    if (conflict !== '') throw new MqError('refused', `this broker cannot change the catalogue: ${conflict}`)
    return revision
  }

  async commit(commit: Commit): Promise<Committed> {
    const wasNotTried = (error: unknown): boolean => hasKind(error, 'busy', 'notLeader')
    try {
      return await this.#repeated((keeper) => keeper.commit(commit), wasNotTried)
    } catch (cause) {
      if (wasNotTried(cause)) throw unavailable(cause)
      if (hasKind(cause, 'refused', 'invalidParameter')) throw cause
      throw new MqError(
        'timeout',
        `the change may or may not be recorded in the catalogue (${messageOf(cause)}). Check the result before you repeat it`,
        { cause },
      )
    }
  }

  async reach(revision: number, reach: 'all' | 'live'): Promise<void> {
    const isForAll = reach === 'all'
    const { missed } = await this.#repeated((keeper) => keeper.reach({ revision, isForAll })).catch(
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

  async #repeated<Result>(
    call: (keeper: KeeperPort) => Promise<Result>,
    isSafe: (error: unknown) => boolean = () => true,
  ): Promise<Result> {
    const { host, keeper, scope } = this.#parts
    for (
      const dueMs = host.clock.monoMs() + waitMs(this.#parts, RETRIES_MS_MAX);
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

export function hasKind(error: unknown, ...kinds: MqError['kind'][]): boolean {
  return error instanceof MqError && kinds.includes(error.kind)
}

function unavailable(cause: unknown): MqError {
  return new MqError(
    'busy',
    `the keeper of the catalogue is unavailable (${messageOf(cause)}). Nothing was changed`,
    { cause },
  )
}
