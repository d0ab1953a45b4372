import { createHash, timingSafeEqual } from 'node:crypto'
import type { Authority } from '../../../../auth/authority.ts'
import { WRONG_CREDENTIALS } from '../../../../auth/login.ts'
import type { ScramHash } from '../../../../auth/scram-credentials.ts'
import { hmac, type ScramKey, type ScramKeys } from '../../../../auth/scram-keys.ts'
import type { Random } from '../../../../base/host.ts'
import { checkAuthorizationId, type Login, LoginRefused, type LoginStep } from './mechanism.ts'

/** SCRAM's client-first message: authorization id, then user, nonce and extensions. No channel binding. */
const CLIENT_FIRST = /^([ny],(?:a=([^,]+))?,)(n=([^,]+),r=([\x21-\x2b\x2d-\x7e]+)(?:,.*)?)$/s

/** SCRAM's client-final message: the signed part with header and nonce, then the proof. */
const CLIENT_FINAL = /^(c=([^,]+),r=([^,]+)(?:,[^,]*)*),p=([\w+/=]+)$/

const NONCE_BYTES = 18

export interface ScramParts {
  readonly authority: Authority
  readonly keys: ScramKeys
  readonly random: Random
  /** Whether the client is still connected and waits for the result. */
  readonly isWanted: () => boolean
}

/** The state of a SCRAM login after the first two messages. */
interface Challenge {
  readonly user: string
  readonly header: string
  readonly nonce: string
  /** The beginning of SCRAM's AuthMessage, the text that both sides sign. */
  readonly signed: string
}

/** SCRAM (RFC 5802): the client proves that it knows the password without sending it, and so does the server. */
export class ScramLogin implements Login {
  readonly #hash: ScramHash
  readonly #parts: ScramParts
  #challenge: Challenge | undefined

  constructor(hash: ScramHash, parts: ScramParts) {
    this.#hash = hash
    this.#parts = parts
  }

  step(message: Buffer): LoginStep | Promise<LoginStep> {
    const text = message.toString()
    return this.#challenge ? this.#finish(text, this.#challenge) : this.#begin(text)
  }

  /** Answers the first message. An unknown user gets the same kind of reply as a user with a password. */
  #begin(text: string): LoginStep {
    const { authority, keys, random } = this.#parts
    const [, header, actsAs = '', bare, name = '', clientNonce] = CLIENT_FIRST.exec(text) ?? []
    if (header === undefined)
      throw new LoginRefused('the first message of SCRAM is invalid, or asks for channel binding')
    const user = unescapeSaslName(name)
    checkAuthorizationId(unescapeSaslName(actsAs), user)
    const nonce = `${clientNonce}${random.bytes(NONCE_BYTES).toString('hex')}`
    const { iterations, salt } = keys.saltingOf(this.#hash, user, authority.principal(user))
    const reply = `r=${nonce},s=${salt.toString('base64')},i=${iterations}`
    this.#challenge = { user, header, nonce, signed: `${bare},${reply}` }
    return { reply: Buffer.from(reply) }
  }

  async #finish(text: string, challenge: Challenge): Promise<LoginStep> {
    const { authority, isWanted, keys } = this.#parts
    const { user } = challenge
    const hash = this.#hash
    const [, withoutProof, header, nonce, proofText = ''] = CLIENT_FINAL.exec(text) ?? []
    // Compare only the end: librdkafka before 2.6.1 repeats its own part in front of the nonce.
    if (header !== Buffer.from(challenge.header).toString('base64') || !nonce?.endsWith(challenge.nonce))
      throw new LoginRefused('the last message of SCRAM is invalid, or does not belong to this login')
    const signed = `${challenge.signed},${withoutProof}`
    const proof = Buffer.from(proofText, 'base64')
    const principal = authority.principal(user)
    let key = principal && (principal.hashes?.[hash] ?? keys.verifiedKeys[hash].get(principal))
    // Every refusal costs a key derivation, so that timing does not reveal whether the user exists.
    if (!isValidProof(hash, key, signed, proof)) {
      const salting = keys.saltingOf(hash, user, principal)
      key = await keys.derive(hash, { password: principal?.secret ?? '', salting }, isWanted)
    }
    if (!isValidProof(hash, key, signed, proof) || !principal) throw new LoginRefused(WRONG_CREDENTIALS)
    keys.verifiedKeys[hash].set(principal, key)
    return { reply: Buffer.from(`v=${hmac(hash, key.serverKey, signed).toString('base64')}`), principal }
  }
}

function isValidProof(
  hash: ScramHash,
  key: ScramKey | undefined,
  signed: string,
  proof: Buffer,
): key is ScramKey {
  if (key?.storedKey.length !== proof.length) return false
  const clientKey = hmac(hash, key.storedKey, signed).map((byte, at) => byte ^ (proof[at] ?? 0))
  return timingSafeEqual(createHash(hash).update(clientKey).digest(), key.storedKey)
}

function unescapeSaslName(name: string): string {
  return name.replace(/=2C|=3D/g, (escaped) => (escaped === '=2C' ? ',' : '='))
}
