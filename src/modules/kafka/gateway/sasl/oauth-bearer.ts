import { bearerTokenOf } from '../../../../auth/login.ts'
import type { Tokens } from '../../../../auth/tokens.ts'
import { checkAuthorizationId, type Login, LoginRefused, type LoginStep } from './mechanism.ts'

/**
 * OAUTHBEARER (RFC 7628): one message with a token. A bad token is refused at once, without the RFC's extra challenge,
 * which KafkaJS would take for a success.
 */
export class OauthBearerLogin implements Login {
  readonly #tokens: Tokens

  constructor(tokens: Tokens) {
    this.#tokens = tokens
  }

  async step(message: Buffer): Promise<LoginStep> {
    const [head = '', ...pairs] = message.toString().split('\x01')
    const header = /^n,(?:a=([^,]*))?,$/.exec(head)
    const token = bearerTokenOf(pairs.find((pair) => pair.startsWith('auth='))?.slice('auth='.length))
    if (!header || token === undefined)
      throw new LoginRefused('the message of OAUTHBEARER must have a bearer token')
    const principal = await this.#tokens.verify(token)
    checkAuthorizationId(header[1] ?? '', principal.name)
    return { reply: Buffer.alloc(0), principal }
  }
}
