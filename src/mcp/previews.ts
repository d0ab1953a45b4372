import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { keepNewest } from '../base/newest.ts'

export const PREVIEW_MINUTES = 10

/** The most previews that await confirmation. Beyond it, the oldest tokens become invalid. */
const PREVIEWS_MAX = 1000

/** A change request: the user, the tool and its arguments. */
export interface RequestedChange {
  readonly user: string | undefined
  readonly tool: string
  readonly given: Readonly<Record<string, string>>
}

/** The values that a confirmed change reuses from its preview. */
export interface PreviewState {
  /** The time of the preview. Relative times such as `now-1h` count from it, so the change matches the preview. */
  readonly atMs: number
  readonly confirm: string | undefined
}

interface Entry extends PreviewState {
  /** A hash of the request. The arguments are not stored, as they can contain a password or a large body. */
  readonly digest: string
  readonly untilMonoMs: number
}

/** Issues single-use tokens that prove that a change was previewed. */
export class Previews {
  readonly #host: Pick<Host, 'clock' | 'random'>
  /** The previews by token, oldest first. */
  readonly #entries = new Map<string, Entry>()

  constructor(host: Pick<Host, 'clock' | 'random'>) {
    this.#host = host
  }

  /** Records a preview, and returns its token. */
  add(change: RequestedChange, previewed: PreviewState): string {
    const { clock, random } = this.#host
    const token = random.bytes(12).toString('hex')
    const untilMonoMs = clock.monoMs() + PREVIEW_MINUTES * 60_000
    this.#entries.set(token, { ...previewed, digest: digestOf(change), untilMonoMs })
    keepNewest(this.#entries, PREVIEWS_MAX)
    return token
  }

  /**
   * Redeems a single-use token.
   * @throws MqError invalidParameter if the token is not valid for this change
   */
  redeem(token: string, change: RequestedChange): PreviewState {
    const entry = this.#entries.get(token)
    if (!entry || this.#host.clock.monoMs() > entry.untilMonoMs)
      throw invalidTokenError(`is unknown, was used, or is older than ${PREVIEW_MINUTES} minutes`)
    if (entry.digest !== digestOf(change))
      throw invalidTokenError('is for other arguments, another tool or another user')
    this.#entries.delete(token)
    return entry
  }
}

function digestOf({ given, tool, user }: RequestedChange): string {
  const sorted = Object.keys(given)
    .sort()
    .map((name) => [name, given[name]])
  return createHash('sha256')
    .update(JSON.stringify([user, tool, sorted]))
    .digest('base64')
}

function invalidTokenError(reason: string): MqError {
  return new MqError(
    'invalidParameter',
    `The previewToken ${reason}. This call has changed nothing. Call without previewToken for a new preview.`,
  )
}
