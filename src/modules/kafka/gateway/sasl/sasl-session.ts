import { AccessDenied } from '../../../../access/caller.ts'
import { certifiedUserOf } from '../../../../auth/login.ts'
import type { Principal } from '../../../../auth/principal.ts'
import { EXPIRY_TOLERANCE_MS } from '../../../../auth/tokens.ts'
import { messageOf } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import { REQUEST_BYTES_MAX } from '../codec/request-splitter.ts'
import { WireWriter } from '../codec/wire-writer.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type Login, LoginRefused } from './mechanism.ts'

/** The time limit for a client to log in. `LOGIN_REQUEST_BYTES_MAX` limits its requests until then. */
export const LOGIN_MS_MAX = 10_000
export const LOGIN_REQUEST_BYTES_MAX = 16 * 1024

/** Kafka's connection.failed.authentication.delay.ms. It slows down clients that try again at once. */
const REFUSAL_DELAY_MS = 100

/** Tracks the SASL state of one connection until its login ends. */
export class SaslSession {
  readonly #parts: GatewayParts
  readonly #connection: KafkaConnection
  readonly #loginTimer: Timer | undefined
  #login: Login | undefined
  #mayBegin = true
  /** When the token of the login expires. */
  #expiresMs: number | undefined

  constructor(parts: GatewayParts, connection: KafkaConnection) {
    this.#parts = parts
    this.#connection = connection
    if (!parts.access.authority) return
    if (parts.access.authority.certifiedPart)
      connection.onMissingLogin = () => this.#mayBegin && this.#logInByCertificate()
    connection.requests.bytesMax = LOGIN_REQUEST_BYTES_MAX + (parts.access.authority.tokens?.loginBytes ?? 0)
    this.#loginTimer = parts.broker.host.clock.after(LOGIN_MS_MAX, () => {
      connection.caller.logRefusal(`the client has not logged in within ${LOGIN_MS_MAX / 1000} s`)
      connection.destroy()
    })
  }

  /** Whether the client may choose a mechanism: at first, and again after a login with a token (KIP-368). */
  get mayBegin(): boolean {
    return this.#mayBegin
  }

  /** The time within which the client must log in again. 0 if it need not. */
  get lifetimeMs(): number {
    if (this.#expiresMs === undefined) return 0
    const leftMs = Math.floor(this.#expiresMs - this.#parts.broker.host.clock.nowMs())
    return leftMs > 0 ? leftMs : Math.max(leftMs + EXPIRY_TOLERANCE_MS, 1)
  }

  /** Logs the client in as the user that its certificate names, if there is one. */
  #logInByCertificate(): void {
    const { authority } = this.#parts.access
    const user = authority && certifiedUserOf(authority, this.#connection.tls)
    if (user && user.refusal(this.#connection.remote.host) === undefined) this.#completeLogin(user)
  }

  get isExpectingMessage(): boolean {
    return this.#login !== undefined
  }

  /** @param isBare whether the messages come without the header of a request */
  begin(login: Login, isBare: boolean): void {
    this.#mayBegin = false
    this.#login = login
    if (isBare) this.#connection.requests.onBareFrame = (message) => void this.#answerBare(message)
  }

  /**
   * Returns the answer to the next message of the mechanism.
   * @throws LoginRefused or AccessDenied, after a delay
   */
  async answer(message: Buffer): Promise<Buffer> {
    const login = this.#login
    this.#login = undefined
    try {
      if (!login) throw new LoginRefused('the login has ended')
      const { principal, reply } = await login.step(message)
      if (principal) this.#completeLogin(principal)
      else this.#login = login
      return reply
    } catch (error) {
      const { broker } = this.#parts
      const isLogged = error instanceof AccessDenied
      if (!this.#connection.isClosed && !isLogged) this.#connection.caller.logRefusal(messageOf(error))
      await new Promise<void>((resolve) => broker.host.clock.after(REFUSAL_DELAY_MS, resolve))
      throw error
    }
  }

  closed(): void {
    this.#loginTimer?.cancel()
  }

  #completeLogin(principal: Principal): void {
    const connection = this.#connection
    if (this.#expiresMs !== undefined && !(principal.token && principal.name === connection.caller.user))
      throw new LoginRefused('a renewal must be a token of the same user')
    connection.caller.logIn(principal, connection.tls !== undefined)
    this.#expiresMs = principal.token?.expiresMs
    this.#mayBegin = this.#expiresMs !== undefined
    connection.requests.onBareFrame = undefined
    connection.requests.bytesMax = REQUEST_BYTES_MAX
    this.#loginTimer?.cancel()
  }

  /** Answers a headerless SASL message. This older form has no error field, so a failure closes the connection. */
  async #answerBare(message: Buffer): Promise<void> {
    const connection = this.#connection
    const place = connection.reserveResponse()
    const reply = await this.answer(message).catch(() => connection.destroy())
    if (!reply) return
    const writer = new WireWriter().begin()
    writer.bytes(reply)
    connection.send(place, writer)
  }
}
