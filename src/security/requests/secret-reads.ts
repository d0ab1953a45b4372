import type { Principal } from '../../auth/authority.ts'
import { type User, userInfoJson } from '../../auth/user.ts'
import type { Host } from '../../base/host.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'

/** A proxy asks again for each request that it refuses. */
const HINT_INTERVAL_MS = 60_000

const HINT =
  "a user was returned without its secret. copyUser, the login of RocketMQ's dashboard and RocketMQ's proxy fail without it: they must sign as a super user, and superUsersReadSecrets must be true"

/** Decides who gets the secret of a user. This is the only exception to R25. */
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
   * Returns the UserInfo body for a reader.
   * @param peer address of the reader
   */
  userInfoFor(reader: Principal | undefined, user: User, peer: string): FastJsonObject {
    const { clock, log } = this.#host
    if (user.hashes) return userInfoJson(user)
    // the audit log notes each response with this field
    if (this.#isAllowed && reader?.isSuper) return { password: user.password, ...userInfoJson(user) }
    const facts = { user: reader?.name, request: 'AUTH_GET_USER', peer }
    if (clock.monoMs() - this.#hintedMs >= HINT_INTERVAL_MS) {
      this.#hintedMs = clock.monoMs()
      log.info({ ...facts, isSuper: reader?.isSuper, superUsersReadSecrets: this.#isAllowed }, HINT)
    }
    return userInfoJson(user)
  }
}
