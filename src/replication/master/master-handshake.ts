import type { Random } from '../../base/host.ts'
import type { OwnCommit } from '../../protocol/model/own-commit.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import {
  ControlKind,
  decodeCommits,
  decodeHello,
  decodeProof,
  encodeControl,
  isProof,
  NOT_AUTHENTICATED,
  proofOf,
  type Refusal,
  type SlaveHello,
} from '../stream/handshake.ts'
import { type Own, refusalOf } from './admission.ts'
import type { SlaveLink } from './slave-link.ts'

interface Parts {
  readonly link: SlaveLink
  readonly settings: ReplicationSettings
  readonly random: Random
  /** Returns what the slave is compared with. */
  readonly own: () => Own
  /** Called for an authenticated slave before that. */
  readonly onProven?: ((slave: SlaveHello) => void) | undefined
}

/** The end of a handshake. */
export type HandshakeResult =
  | { readonly hello: SlaveHello; readonly commits: readonly OwnCommit[] }
  /** `hello` only if the slave has proved that it belongs to the cluster. */
  | { readonly hello: SlaveHello | undefined; readonly refusal: Refusal }

/** The master's side of the handshake between two TernMQ brokers: `SlaveHandshake` is the other one. */
export class MasterHandshake {
  readonly #parts: Parts
  readonly #nonce: string
  #hello: SlaveHello | undefined
  /** Whether the slave has proved that it belongs to the cluster. */
  #isProven = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#nonce = parts.random.bytes(16).toString('hex')
  }

  /**
   * Handles the next message of the slave.
   * @returns undefined while others must follow
   * @throws MqError badBody
   */
  take(content: Buffer): HandshakeResult | undefined {
    const hello = this.#hello
    if (hello && this.#isProven) return this.#finish(hello, decodeCommits(content))
    if (hello) return this.#prove(hello, decodeProof(content))
    this.#challenge(decodeHello(content))
    return undefined
  }

  /** The release is checked last, because the group can be upgraded during the handshake. */
  #finish(hello: SlaveHello, commits: readonly OwnCommit[]): HandshakeResult {
    const reason = this.#parts.own().store.features.refusalOf(hello.release)
    if (reason === undefined) return { hello, commits }
    return { hello, refusal: { reason, isDiverged: false, commonEnd: undefined } }
  }

  #challenge(hello: SlaveHello): void {
    const { link, settings } = this.#parts
    const nonce = this.#nonce
    this.#hello = hello
    const proof = proofOf(settings.secret, 'master', [hello.nonce, nonce])
    link.write(encodeControl(ControlKind.CHALLENGE, { nonce, proof }))
  }

  #prove(hello: SlaveHello, proof: string): HandshakeResult | undefined {
    const { link, own, settings } = this.#parts
    const isKnown = isProof(proof, proofOf(settings.secret, 'slave', [hello.nonce, this.#nonce]))
    if (!isKnown || (settings.secret === '' && !settings.isTrusted(link.connection))) {
      const reason = isKnown ? NOT_AUTHENTICATED : 'its haSecret differs from that of this master'
      return { hello: undefined, refusal: { reason, isDiverged: false, commonEnd: undefined } }
    }
    this.#parts.onProven?.(hello)
    const refusal = refusalOf(hello, own())
    if (refusal) return { hello, refusal }
    this.#isProven = true
    link.authenticated()
    return undefined
  }
}
