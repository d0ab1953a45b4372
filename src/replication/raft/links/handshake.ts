import { MqError } from '../../../base/errors.ts'
import type { Connection, Random } from '../../../base/host.ts'
import { RELEASE_0_2, type Release } from '../../../base/release.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { releaseIn } from '../../../protocol/model/group-features.ts'
import { type GroupLineage, lineageIn } from '../../../protocol/model/group-lineage.ts'
import { isProof, NOT_AUTHENTICATED, proofOf } from '../../stream/handshake.ts'
import { FrameKind, type FrameLink, notOfGroup } from './frame-link.ts'
import { type ClientEnds, clientJson, readClient } from './reported-ports.ts'

/** Who a member is. */
export interface Identity {
  /** dLegerSelfId */
  readonly name: string
  /** `host:port` for the other members. */
  readonly address: string
  /** Random for each process, to tell a restart from a second member of this name. */
  readonly instance: string
  readonly release: Release
  /** Settings that all members must have in common, by name. */
  readonly shared: Readonly<Record<string, string>>
}

export interface HandshakeParts {
  readonly self: Identity
  readonly random: Random
  /** haSecret */
  readonly secret: string
  /** Whether the other side is known without a secret. */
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
  #client: ClientEnds | undefined
  /** The other side, once it has proved that it belongs to the cluster. */
  other: Identity | undefined
  /** Its group, likewise. A refusal has it too, so that the member of a replaced group learns of that. */
  otherLineage: GroupLineage | undefined

  constructor(parts: HandshakeParts, link: FrameLink, lineage?: GroupLineage) {
    this.#lineage = lineage
    this.#parts = parts
    this.#link = link
    this.#nonce = parts.random.bytes(16).toString('hex')
  }

  /** The client for which the connection is; undefined if it is for the members themselves. */
  get client(): ClientEnds | undefined {
    return this.#client
  }

  /** Begins as the caller. */
  call(client: ClientEnds | undefined): void {
    this.#client = client
    this.#expected = FrameKind.CHALLENGE
    this.#link.sendJson(FrameKind.HELLO, { nonce: this.#nonce })
  }

  /**
   * @param refusalOf why the other side cannot be a member now; undefined if it can
   * @returns whether the handshake is complete
   */
  frame(kind: number, content: Buffer, refusalOf: (other: Identity) => string | undefined): boolean {
    if (kind !== this.#expected && kind !== FrameKind.REFUSED) throw notOfGroup()
    const fields = JsonFields.ofBody(content, 'handshake of a member')
    if (this.#expected === FrameKind.ACCEPTED) this.otherLineage = lineageIn(fields)
    if (kind === FrameKind.REFUSED) throw new MqError('refused', fields.text('reason').slice(0, 500))
    if (kind === FrameKind.HELLO) this.#challenge(fields.text('nonce'))
    else if (kind === FrameKind.CHALLENGE) this.#prove(fields)
    else {
      if (kind === FrameKind.PROOF) this.#takeProof(fields)
      this.other = readIdentity(fields.object('identity'), this.#parts.self)
      const reason = differenceOf(this.#parts.self, this.other) ?? refusalOf(this.other)
      if (reason !== undefined) this.#refuse(reason)
      if (kind === FrameKind.PROOF)
        this.#link.sendJson(FrameKind.ACCEPTED, { identity: this.#parts.self, lineage: this.#lineage })
      return true
    }
    return false
  }

  #challenge(nonce: string): void {
    this.#nonces = [nonce, this.#nonce]
    this.#expected = FrameKind.PROOF
    const proof = proofOf(this.#parts.secret, 'callee', this.#nonces)
    this.#link.sendJson(FrameKind.CHALLENGE, { nonce: this.#nonce, proof })
  }

  #prove(fields: JsonFields): void {
    const { secret, self } = this.#parts
    this.#nonces = [this.#nonce, fields.text('nonce')]
    this.#check('callee', fields.text('proof'))
    this.#expected = FrameKind.ACCEPTED
    const proof = proofOf(secret, 'caller', this.#nonces)
    this.#link.sendJson(FrameKind.PROOF, {
      proof,
      identity: self,
      lineage: this.#lineage,
      client: this.#client && clientJson(this.#client),
    })
  }

  #takeProof(fields: JsonFields): void {
    this.#check('caller', fields.text('proof'))
    this.otherLineage = lineageIn(fields)
    const client = fields.optionalObject('client')
    this.#client = client && readClient(client)
  }

  #check(side: 'caller' | 'callee', proof: string): void {
    const { isTrusted, secret } = this.#parts
    if (!isProof(proof, proofOf(secret, side, this.#nonces)))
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

function differenceOf(self: Identity, other: Identity): string | undefined {
  if (other.name === self.name)
    return `the members at ${self.address} and ${other.address} are both ${self.name}: give each its own dLegerSelfId`
  const [name, value] = Object.entries(self.shared).find(([each, own]) => other.shared[each] !== own) ?? []
  if (name === undefined) return undefined
  return `${name} is ${value} at ${self.name}, but ${other.shared[name]} at ${other.name}. Set the same value on all members, and restart those that you change`
}

function readIdentity(fields: JsonFields, self: Identity): Identity {
  const shared = fields.object('shared')
  return {
    name: fields.text('name'),
    address: fields.text('address'),
    instance: fields.text('instance'),
    release: releaseIn(fields) ?? RELEASE_0_2,
    shared: Object.fromEntries(Object.keys(self.shared).map((name) => [name, shared.text(name, '')])),
  }
}
