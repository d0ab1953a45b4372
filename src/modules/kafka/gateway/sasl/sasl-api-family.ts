import { ScramKeys } from '../../../../auth/scram-keys.ts'
import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Random } from '../../../../base/host.ts'
import { type AnyHandler, type ApiFamily, type Call, defineHandler } from '../call.ts'
import type { ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type Login, LoginRefused } from './mechanism.ts'
import { OauthBearerLogin } from './oauth-bearer.ts'
import { PlainLogin } from './plain.ts'
import { SaslAuthenticate, SaslHandshake } from './sasl-api.ts'
import { SaslSession } from './sasl-session.ts'
import { ScramLogin } from './scram.ts'

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']

/** The SASL login at a broker without users. It refuses the first message, as the handshake has no error text. */
const NO_USERS: Login = {
  step: () => {
    throw new LoginRefused(
      'this broker has no users. Turn SASL off in the client (security.protocol=PLAINTEXT or SSL), or set authenticationEnabled=true at the broker',
    )
  },
}

/** Handles SaslHandshake and SaslAuthenticate with the broker's users. */
export class SaslApiFamily implements ApiFamily {
  readonly handlers: readonly AnyHandler[] = [
    defineHandler({
      api: SaslHandshake,
      role: 'any',
      permissions: 'none',
      audit: 'none',
      skipsBarrier: true,
      handle: ({ mechanism }, call) => this.#handleHandshake(mechanism, call),
      refuse: (_, { errorCode }) => ({ errorCode, mechanisms: this.#mechanisms }),
    }),
    defineHandler({
      api: SaslAuthenticate,
      role: 'any',
      permissions: 'none',
      audit: (_, { errorCode }) => (errorCode ? [{ subjects: [], errorCode }] : []),
      skipsBarrier: true,
      handle: ({ authBytes }, call) => this.#authenticate(authBytes, call),
      refuse: (_, error) => error,
    }),
  ]
  readonly #parts: GatewayParts
  readonly #sessions = new Map<KafkaConnection, SaslSession>()
  readonly #keys: ScramKeys
  readonly #mechanisms: readonly string[]
  readonly #random: Random

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.#mechanisms = parts.access.authority?.tokens?.hasIssuers
      ? [...MECHANISMS, 'OAUTHBEARER']
      : MECHANISMS
    this.#keys = new ScramKeys(parts.broker.host.random.fork('kafka-salts'))
    this.#random = parts.broker.host.random.fork('kafka-nonces')
  }

  connectionOpened(connection: KafkaConnection): void {
    this.#sessions.set(connection, new SaslSession(this.#parts, connection))
  }

  connectionClosed(connection: KafkaConnection): void {
    this.#sessions.get(connection)?.closed()
    this.#sessions.delete(connection)
  }

  #handleHandshake(mechanism: string, call: Call<ResponseOf<typeof SaslHandshake>>): undefined {
    const { connection } = call
    const session = this.#sessions.get(connection)
    const mechanisms = this.#mechanisms
    const refuse = (errorCode: number, reason: string): void => {
      connection.caller.logRefusal(reason)
      call.respond({ errorCode, mechanisms })
      void connection.finish()
    }
    if (!session?.mayBegin)
      refuse(ErrorCode.ILLEGAL_SASL_STATE, 'a connection can log in again only to renew a token')
    else if (!mechanisms.includes(mechanism))
      refuse(ErrorCode.UNSUPPORTED_SASL_MECHANISM, `sasl.mechanism must be one of ${mechanisms.join(', ')}`)
    else {
      session.begin(this.#loginOf(mechanism, connection), call.version === 0)
      call.respond({ mechanisms })
    }
  }

  #loginOf(mechanism: string, connection: KafkaConnection): Login {
    const { authority } = this.#parts.access
    if (!authority) return NO_USERS
    const parts = { authority, keys: this.#keys, random: this.#random, isWanted: () => !connection.isClosed }
    if (mechanism === 'PLAIN') return new PlainLogin(parts)
    if (mechanism === 'OAUTHBEARER' && authority.tokens) return new OauthBearerLogin(authority.tokens)
    return new ScramLogin(mechanism === 'SCRAM-SHA-256' ? 'sha256' : 'sha512', parts)
  }

  #authenticate(message: Buffer, call: Call<ResponseOf<typeof SaslAuthenticate>>): undefined {
    const { connection } = call
    const session = this.#sessions.get(connection)
    const refuse = (errorCode: number, errorMessage: string): void => {
      call.respond({ errorCode, errorMessage })
      void connection.finish()
    }
    if (session?.isExpectingMessage)
      session.answer(message).then(
        (authBytes) => call.respond({ authBytes, sessionLifetimeMs: session.lifetimeMs }),
        (error) =>
          // Clients give up after an error code, but try again after a lost connection.
          error instanceof MqError && error.kind === 'busy'
            ? connection.destroy()
            : refuse(ErrorCode.SASL_AUTHENTICATION_FAILED, `Authentication failed: ${messageOf(error)}`),
      )
    else {
      const reason = 'SaslAuthenticate must follow SaslHandshake'
      connection.caller.logRefusal(reason)
      refuse(ErrorCode.ILLEGAL_SASL_STATE, reason)
    }
  }
}
