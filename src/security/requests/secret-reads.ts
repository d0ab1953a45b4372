import type { Principal } from '../../auth/principal.ts'
import { type User, userInfoJson } from '../../auth/user.ts'
import type { Host } from '../../base/host.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'

/** The minimum time between two log hints that a secret was withheld, as a proxy repeats its query very often. */
const HINT_INTERVAL_MS = 60_000

const MISSING_SECRET_HINT =
  "a user was returned without its secret. copyUser, the login of RocketMQ's dashboard and RocketMQ's proxy fail without it: they must sign as a super user, and superUsersReadSecrets must be true"

/** Decides who may read a user's secret: the only exception to the rule that responses contain no secrets (R25). */
export class SecretReads {
  readonly #host: Pick<Host, 'clock' | 'log'>
  readonly #isAllowed: boolean
  #hintedMs = Number.NEGATIVE_INFINITY

  /** @param isAllowed the setting superUsersReadSecrets */
  constructor(host: Pick<Host, 'clock' | 'log'>, isAllowed: boolean) {
    this.#host = host
    this.#isAllowed = isAllowed
  }

  /**
   * Returns a user's UserInfo body, with the password only if `reader` may see it.
   * @param peer the reader's address
   */
  userInfoFor(reader: Principal | undefined, user: User, peer: string): FastJsonObject {
    const { clock, log } = this.#host
    if (user.hashes) return userInfoJson(user)
    // Return the password only here. The audit log records every response that has a `password` field.
    if (this.#isAllowed && reader?.isSuper) return { password: user.password, ...userInfoJson(user) }
    const facts = { user: reader?.name, request: 'AUTH_GET_USER', peer }
    if (clock.monoMs() - this.#hintedMs >= HINT_INTERVAL_MS) {
      this.#hintedMs = clock.monoMs()
      log.info(
        { ...facts, isSuper: reader?.isSuper, superUsersReadSecrets: this.#isAllowed },
        MISSING_SECRET_HINT,
      )
    }
    return userInfoJson(user)
  }
}
