import { MqError } from '../../../base/errors.ts'
import type { Connection, Random } from '../../../base/host.ts'
import { RELEASE_0_2, type Release } from '../../../base/release.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { releaseIn } from '../../../protocol/model/group-features.ts'
import { type GroupLineage, lineageIn } from '../../../protocol/model/group-lineage.ts'
import { isValidProof, NOT_AUTHENTICATED, proofOf } from '../../stream/handshake.ts'
import { FrameKind, type FrameLink, wrongProtocolError } from './frame-link.ts'
import { clientJson, type RelayedClient, readClient } from './reported-ports.ts'

/** What a Raft member says about itself in the handshake. */
export interface RaftIdentity {
  /** The member's name: the setting dLegerSelfId. */
  readonly name: string
  /** The `host:port` at which other members reach this one. */
  readonly address: string
  /** A random id per process, which distinguishes a restart from a second member with the same name. */
  readonly instance: string
  readonly release: Release
  /** Settings that all members must have in common, by name. */
  readonly shared: Readonly<Record<string, string>>
}

export interface HandshakeParts {
  readonly self: RaftIdentity
  readonly random: Random
  /** The cluster's shared secret: the setting haSecret. */
  readonly secret: string
  /** Whether a connection counts as authenticated without the secret. */
  readonly isTrusted: (connection: Connection) => boolean
}

/**
 * The start of a connection between members. Both prove that they know the secret before they say who they
 * are:
 *
 *     HELLO nonce  >    < CHALLENGE nonce, proof    PROOF proof, identity  >    < ACCEPTED identity
 *
 * Either side can send REFUSED instead. `frame` throws MqError refused or badBody, to end the connection.
 */
export class Handshake {
  readonly #parts: HandshakeParts
  readonly #link: FrameLink
  readonly #nonce: string
  readonly #lineage: GroupLineage | undefined
  /** The nonces of the caller and of the callee. */
  #nonces: readonly string[] = []
  #expected: number = FrameKind.HELLO
  #client: RelayedClient | undefined
  /** The peer's identity. Set once the peer is authenticated. */
  other: RaftIdentity | undefined
  /** The authenticated peer's group history. Refusals carry it too, so a member learns that its group was replaced. */
  otherLineage: GroupLineage | undefined

  constructor(parts: HandshakeParts, link: FrameLink, lineage?: GroupLineage) {
    this.#lineage = lineage
    this.#parts = parts
    this.#link = link
    this.#nonce = parts.random.bytes(16).toString('hex')
  }

  /** The client whose requests this connection relays; undefined for a connection between members. */
  get client(): RelayedClient | undefined {
    return this.#client
  }

  /** Starts the handshake as the connecting side. */
  call(client: RelayedClient | undefined): void {
    this.#client = client
    this.#expected = FrameKind.CHALLENGE
    this.#link.sendJson(FrameKind.HELLO, { nonce: this.#nonce })
  }

  /**
   * @param refusalOf why the other side cannot be a member now; undefined if it can
   * @returns whether the handshake is complete
   */
  frame(kind: number, content: Buffer, refusalOf: (other: RaftIdentity) => string | undefined): boolean {
    if (kind !== this.#expected && kind !== FrameKind.REFUSED) throw wrongProtocolError()
    const fields = JsonFields.ofBody(content, 'handshake of a member')
    if (this.#expected === FrameKind.ACCEPTED) this.otherLineage = lineageIn(fields)
    if (kind === FrameKind.REFUSED) throw new MqError('refused', fields.text('reason').slice(0, 500))
    if (kind === FrameKind.HELLO) this.#sendChallenge(fields.text('nonce'))
    else if (kind === FrameKind.CHALLENGE) this.#sendProof(fields)
    else {
      if (kind === FrameKind.PROOF) this.#handleProof(fields)
      this.other = readIdentity(fields.object('identity'), this.#parts.self)
      const reason = identityConflictOf(this.#parts.self, this.other) ?? refusalOf(this.other)
      if (reason !== undefined) this.#refuse(reason)
      if (kind === FrameKind.PROOF)
        this.#link.sendJson(FrameKind.ACCEPTED, { identity: this.#parts.self, lineage: this.#lineage })
      return true
    }
    return false
  }

  #sendChallenge(nonce: string): void {
    this.#nonces = [nonce, this.#nonce]
    this.#expected = FrameKind.PROOF
    const proof = proofOf(this.#parts.secret, 'callee', this.#nonces)
    this.#link.sendJson(FrameKind.CHALLENGE, { nonce: this.#nonce, proof })
  }

  #sendProof(fields: JsonFields): void {
    const { secret, self } = this.#parts
    this.#nonces = [this.#nonce, fields.text('nonce')]
    this.#verifyProof('callee', fields.text('proof'))
    this.#expected = FrameKind.ACCEPTED
    const proof = proofOf(secret, 'caller', this.#nonces)
    this.#link.sendJson(FrameKind.PROOF, {
      proof,
      identity: self,
      lineage: this.#lineage,
      client: this.#client && clientJson(this.#client),
    })
  }

  #handleProof(fields: JsonFields): void {
    this.#verifyProof('caller', fields.text('proof'))
    this.otherLineage = lineageIn(fields)
    const client = fields.optionalObject('client')
    this.#client = client && readClient(client)
  }

  #verifyProof(side: 'caller' | 'callee', proof: string): void {
    const { isTrusted, secret } = this.#parts
    if (!isValidProof(proof, proofOf(secret, side, this.#nonces)))
      this.#refuse(
        'the two members have different values of haSecret. Set the same one on all members, and restart those that you change',
      )
    if (secret === '' && !isTrusted(this.#link.connection)) this.#refuse(NOT_AUTHENTICATED)
  }

  #refuse(reason: string): never {
    this.#link.sendJson(FrameKind.REFUSED, { reason, lineage: this.other && this.#lineage })
    this.#link.flush()
    throw new MqError('refused', reason)
  }
}

function identityConflictOf(self: RaftIdentity, other: RaftIdentity): string | undefined {
  if (other.name === self.name)
    return `the members at ${self.address} and ${other.address} are both ${self.name}: give each its own dLegerSelfId`
  const [name, value] = Object.entries(self.shared).find(([each, own]) => other.shared[each] !== own) ?? []
  if (name === undefined) return undefined
  return `${name} is ${value} at ${self.name}, but ${other.shared[name]} at ${other.name}. Set the same value on all members, and restart those that you change`
}

function readIdentity(fields: JsonFields, self: RaftIdentity): RaftIdentity {
  const shared = fields.object('shared')
  return {
    name: fields.text('name'),
    address: fields.text('address'),
    instance: fields.text('instance'),
    release: releaseIn(fields) ?? RELEASE_0_2,
    shared: Object.fromEntries(Object.keys(self.shared).map((name) => [name, shared.text(name, '')])),
  }
}
