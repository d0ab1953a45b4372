import type { VhostLogin } from '../../../../access/vhost-login.ts'
import { type LoginProof, readSaslPlain } from '../../../../auth/login.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { D } from '../codec/descriptors.ts'
import type { FrameReader } from '../codec/frames.ts'
import { AMQP_HEADER, SASL_HEADER } from '../codec/protocol-headers.ts'
import { NO_BYTES } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { ConditionError } from '../links/conditions.ts'
import type { FrameOutput } from '../links/frame-output.ts'
import { type OpenFrame, readOpen } from './opening.ts'

const SASL_CODES = { ok: 0, auth: 1, temporary: 4 } as const

interface HandshakeOwner {
  readonly wire: FrameOutput
  /** Returns the user name in the client's certificate. */
  certificateUser(): string | undefined
  logIn(proof: LoginProof | undefined): Promise<VhostLogin>
  open(login: VhostLogin, opening: OpenFrame, handshake: Handshake): Promise<void>
}

/** Runs the handshake up to the client's `open` frame. A client without SASL is anonymous. */
export class Handshake {
  mechanism = 'ANONYMOUS'
  expected: 'header' | 'saslInit' | 'saslResponse' | 'open' = 'header'
  /** The client's handshake frames, kept for a replay if another broker group has the virtual host. */
  readonly frames: Buffer[] = []
  readonly #owner: HandshakeOwner
  #login: VhostLogin | undefined

  constructor(owner: HandshakeOwner) {
    this.#owner = owner
  }

  /** Handles one handshake frame. @returns a promise if the next frame must wait */
  handle({ body, bytes, isHeader }: FrameReader): Promise<void> | undefined {
    const { expected } = this
    this.frames.push(Buffer.from(bytes))
    if (expected === 'header') return void this.#handleProtocolHeader(bytes)
    if (isHeader || body.descriptor() !== D[expected])
      throw new ConditionError('illegal-state', `expected the frame ${expected}`)
    const fields = body.list()
    if (expected === 'open') return this.#open(readOpen(fields))
    if (expected === 'saslInit') this.mechanism = fields.text() ?? ''
    const response = fields.binary()
    if (response || expected === 'saslResponse' || this.mechanism !== 'PLAIN')
      return this.#authenticate(this.#proofOf(response ?? NO_BYTES))
    this.expected = 'saslResponse'
    this.#owner.wire.frame(0, D.saslChallenge).binary(NO_BYTES)
    return void this.#owner.wire.send()
  }

  /** Refuses a client before `open`, with the protocol header or a failed SASL outcome. */
  refuse({ reason }: Refusal): void {
    if (this.expected === 'header') this.#owner.wire.append(AMQP_HEADER)
    else this.#sendOutcome(reason === 'security' || reason === 'invalid' ? 'auth' : 'temporary')
  }

  #handleProtocolHeader(header: Buffer): void {
    const { certificateUser, wire } = this.#owner
    const isSasl = !this.#login && header.equals(SASL_HEADER)
    if (!isSasl && !header.equals(AMQP_HEADER))
      throw new Refusal('invalid', 'expected the protocol header of AMQP 1.0')
    wire.append(header)
    this.expected = isSasl ? 'saslInit' : 'open'
    if (!isSasl) return
    wire
      .frame(0, D.saslMechanisms)
      .symbols(['PLAIN', ...(certificateUser() ? ['EXTERNAL'] : []), 'ANONYMOUS'])
    wire.send()
  }

  #proofOf(response: Buffer): LoginProof | undefined {
    const { mechanism } = this
    const certified = this.#owner.certificateUser()
    if (mechanism === 'ANONYMOUS') return undefined
    if (mechanism === 'EXTERNAL' && certified) return { user: certified, isCertified: true }
    if (mechanism !== 'PLAIN')
      throw new Refusal('security', 'the client has chosen a SASL mechanism that was not offered')
    const proof = readSaslPlain(response)
    if (!proof) throw new Refusal('security', 'the response of PLAIN lacks the user or the password')
    return proof
  }

  async #authenticate(proof: LoginProof | undefined): Promise<void> {
    this.#login = await this.#owner.logIn(proof)
    this.expected = 'header'
    this.#sendOutcome('ok')
  }

  async #open(opening: OpenFrame): Promise<void> {
    await this.#owner.open(this.#login ?? (await this.#owner.logIn(undefined)), opening, this)
  }

  #sendOutcome(code: keyof typeof SASL_CODES): void {
    this.#owner.wire.frame(0, D.saslOutcome).int8(T.ubyte, SASL_CODES[code])
    this.#owner.wire.send()
  }
}
