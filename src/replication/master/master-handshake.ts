import type { Random } from '../../base/host.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import type { ReplicationSettings } from '../replication-settings.ts'
import {
  ControlKind,
  decodeCommits,
  decodeHello,
  decodeProof,
  encodeControl,
  isValidProof,
  NOT_AUTHENTICATED,
  proofOf,
  type Refusal,
  type SlaveHello,
} from '../stream/handshake.ts'
import { type MasterState, refusalOf } from './admission.ts'
import type { SlaveLink } from './slave-link.ts'

interface MasterHandshakeParts {
  readonly link: SlaveLink
  readonly settings: ReplicationSettings
  readonly random: Random
  /** Returns the master's state, against which the slave is checked. */
  readonly own: () => MasterState
  /** Called for an authenticated slave, before its log is checked. */
  readonly onProven?: ((slave: SlaveHello) => void) | undefined
}

export type HandshakeResult =
  | { readonly hello: SlaveHello; readonly commits: readonly SlaveCommit[] }
  /** A refusal. `hello` is set only if the slave is authenticated. */
  | { readonly hello: SlaveHello | undefined; readonly refusal: Refusal }

/** The master's side of the handshake between two TernMQ brokers. `SlaveHandshake` is the slave's side. */
export class MasterHandshake {
  readonly #parts: MasterHandshakeParts
  readonly #nonce: string
  #hello: SlaveHello | undefined
  /** Whether the slave has proved that it belongs to the cluster. */
  #isAuthenticated = false

  constructor(parts: MasterHandshakeParts) {
    this.#parts = parts
    this.#nonce = parts.random.bytes(16).toString('hex')
  }

  /**
   * Handles the slave's next handshake message.
   * @returns undefined while the handshake is incomplete
   * @throws MqError badBody
   */
  handleMessage(content: Buffer): HandshakeResult | undefined {
    const hello = this.#hello
    if (hello && this.#isAuthenticated) return this.#finish(hello, decodeCommits(content))
    if (hello) return this.#verifySlave(hello, decodeProof(content))
    this.#sendChallenge(decodeHello(content))
    return undefined
  }

  /** Checks the slave's release last, because the group's feature level can rise during the handshake. */
  #finish(hello: SlaveHello, commits: readonly SlaveCommit[]): HandshakeResult {
    const reason = this.#parts.own().store.features.refusalOf(hello.release)
    if (reason === undefined) return { hello, commits }
    return { hello, refusal: { reason, isDiverged: false, commonEnd: undefined } }
  }

  #sendChallenge(hello: SlaveHello): void {
    const { link, settings } = this.#parts
    const nonce = this.#nonce
    this.#hello = hello
    const proof = proofOf(settings.secret, 'master', [hello.nonce, nonce])
    link.write(encodeControl(ControlKind.CHALLENGE, { nonce, proof }))
  }

  #verifySlave(hello: SlaveHello, proof: string): HandshakeResult | undefined {
    const { link, own, settings } = this.#parts
    const isKnown = isValidProof(proof, proofOf(settings.secret, 'slave', [hello.nonce, this.#nonce]))
    if (!isKnown || (settings.secret === '' && !settings.isTrusted(link.connection))) {
      const reason = isKnown ? NOT_AUTHENTICATED : 'its haSecret differs from that of this master'
      return { hello: undefined, refusal: { reason, isDiverged: false, commonEnd: undefined } }
    }
    this.#parts.onProven?.(hello)
    const refusal = refusalOf(hello, own())
    if (refusal) return { hello, refusal }
    this.#isAuthenticated = true
    link.authenticated()
    return undefined
  }
}
