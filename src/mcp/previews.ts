import { createHash } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { keepNewest } from '../base/newest.ts'

export const PREVIEW_MINUTES = 10

/** Beyond this number, the oldest previews lose their tokens. */
const PREVIEWS_MAX = 1000

/** Who asks for which change. */
export interface RequestedChange {
  readonly user: string | undefined
  readonly tool: string
  readonly given: Readonly<Record<string, string>>
}

/** What a change takes from its preview. */
export interface Previewed {
  /** Times such as `now-1h` count from here, so that the change does what the preview showed. */
  readonly atMs: number
  readonly confirm: string | undefined
}

interface Entry extends Previewed {
  /** No argument is kept: it can be a password, or a large body. */
  readonly digest: string
  readonly untilMonoMs: number
}

/** Tokens that prove that a change was previewed. Each allows that change once. */
export class Previews {
  readonly #host: Pick<Host, 'clock' | 'random'>
  /** Oldest first. */
  readonly #entries = new Map<string, Entry>()

  constructor(host: Pick<Host, 'clock' | 'random'>) {
    this.#host = host
  }

  /** @returns the token */
  add(change: RequestedChange, previewed: Previewed): string {
    const { clock, random } = this.#host
    const token = random.bytes(12).toString('hex')
    const untilMonoMs = clock.monoMs() + PREVIEW_MINUTES * 60_000
    this.#entries.set(token, { ...previewed, digest: digestOf(change), untilMonoMs })
    keepNewest(this.#entries, PREVIEWS_MAX)
    return token
  }

  /**
   * Uses up a token.
   * @throws MqError invalidParameter if it is not that of this change
   */
  take(token: string, change: RequestedChange): Previewed {
    const entry = this.#entries.get(token)
    if (!entry || this.#host.clock.monoMs() > entry.untilMonoMs)
      throw refusal(`is unknown, was used, or is older than ${PREVIEW_MINUTES} minutes`)
    if (entry.digest !== digestOf(change))
      throw refusal('is for other arguments, another tool or another user')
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

function refusal(reason: string): MqError {
  return new MqError(
    'invalidParameter',
    `The previewToken ${reason}. This call has changed nothing. Call without previewToken for a new preview.`,
  )
}
