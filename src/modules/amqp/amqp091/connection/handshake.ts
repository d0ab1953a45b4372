import type { VhostLogin } from '../../../../access/vhost-login.ts'
import type { LoginProof } from '../../../../auth/login.ts'
import type { TlsFacts } from '../../../../base/host.ts'
import { RELEASE } from '../../../../base/release.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import { checkVhostAccess, logInPeer, whenServing } from '../../connections/vhost-access.ts'
import { isTable, NO_FIELDS, type Table } from '../../model/types/table.ts'
import type { AmqpParts, NegotiatedOptions } from '../channel/session.ts'
import { AmqpError } from '../codec/amqp-error.ts'
import { FRAME_BYTES_MAX, FRAME_BYTES_MIN, PROTOCOL_HEADER } from '../codec/frames.ts'
import { type Fields, type MethodName, methodFrame } from '../codec/methods.ts'
import { offeredMechanisms, parseSaslResponse } from './mechanisms.ts'

const CAPABILITIES: Table = {
  publisher_confirms: true,
  exchange_exchange_bindings: true,
  'basic.nack': true,
  consumer_cancel_notify: true,
  'connection.blocked': true,
  consumer_priorities: true,
  authentication_failure_close: true,
  per_consumer_qos: true,
  direct_reply_to: true,
}

/** A connection that sends methods on channel 0. */
export interface AmqpPeer extends PeerConnection {
  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>): void
}

/** Runs the handshake up to `connection.open`, and keeps its results. `refusalOf` maps its errors to replies. */
export class Handshake implements NegotiatedOptions {
  expected: MethodName | undefined = 'connection.start-ok'
  mechanism = ''
  /** The client's properties as JSON, which takes less memory than the table. */
  properties = '{}'
  takesCancels = false
  takesBlocked = false
  supportsAuthFailure = true
  changesRunningPrefetch = false
  frameBytesMax = FRAME_BYTES_MAX
  channelsMax: number
  heartbeatSeconds = 0
  readonly isTls: boolean
  readonly #parts: AmqpParts
  readonly #peer: AmqpPeer
  readonly #certificateUser: string
  #login: VhostLogin | undefined
  /** The client's `connection.start-ok` frame, kept for a replay if another group has the virtual host. */
  #startOk: Buffer | undefined

  /** Sends `connection.start`, unless the client was forwarded by a broker group that has already sent it. */
  constructor(parts: AmqpParts, peer: AmqpPeer, tls: TlsFacts | undefined) {
    const { broker, settings } = parts
    this.#parts = parts
    this.#peer = peer
    this.#certificateUser =
      tls?.[
        parts.accounts.certifiedPart ?? (settings.amqpCertificateUser === 'CN' ? 'commonName' : 'subject')
      ] ?? ''
    this.isTls = tls !== undefined
    this.channelsMax = peer.isFromGroup ? 0xffff : settings.amqpChannelsMax
    if (peer.isFromGroup) return
    peer.send('connection.start', {
      versionMinor: 9,
      serverProperties: {
        capabilities: CAPABILITIES,
        cluster_name: broker.settings.brokerClusterName,
        platform: `TernMQ ${RELEASE.version}`,
        product: settings.amqpProduct,
        version: settings.amqpVersion,
      },
      mechanisms: Buffer.from(offeredMechanisms(this.#certificateUser)),
      locales: Buffer.from('en_US'),
    })
  }

  async start(fields: Fields<'connection.start-ok'>): Promise<void> {
    const { clientProperties, mechanism, response } = fields
    this.#startOk = methodFrame(0, 'connection.start-ok', fields)
    const capabilities = isTable(clientProperties.capabilities) ? clientProperties.capabilities : NO_FIELDS
    this.mechanism = mechanism
    this.properties = JSON.stringify(clientProperties)
    this.takesCancels = capabilities.consumer_cancel_notify === true
    this.takesBlocked = capabilities['connection.blocked'] === true
    this.supportsAuthFailure = capabilities.authentication_failure_close === true
    this.changesRunningPrefetch = clientProperties.product === 'py-amqp'
    this.#login = await this.logIn(
      parseSaslResponse(mechanism, response, this.#certificateUser),
      'connection.start-ok',
    )
    if (!this.#login)
      throw new AmqpError(
        'ACCESS_REFUSED',
        `Login was refused using authentication mechanism ${mechanism}. For details see the broker logfile.`,
      )
    this.expected = 'connection.tune-ok'
    if (this.#peer.isFromGroup) return
    const heartbeat = this.#parts.settings.amqpHeartbeatSeconds
    this.#peer.send('connection.tune', { channelMax: this.channelsMax, frameMax: FRAME_BYTES_MAX, heartbeat })
  }

  tune({ channelMax, frameMax, heartbeat }: Fields<'connection.tune-ok'>): void {
    this.frameBytesMax = negotiateLimit('frame_max', frameMax, FRAME_BYTES_MIN, FRAME_BYTES_MAX)
    this.channelsMax = negotiateLimit('channel_max', channelMax, 1, this.channelsMax)
    this.heartbeatSeconds = heartbeat
    this.expected = 'connection.open'
  }

  /** Waits until the queues are loaded, and checks access to the virtual host. @returns the login */
  async enterVhost(name: string): Promise<VhostLogin> {
    const login = this.#login as VhostLogin
    this.expected = undefined
    await whenServing(this.#parts.broker, this.#peer)
    checkVhostAccess(this.#parts.broker, login, name, 'connection.open')
    return login
  }

  /** Returns the client's handshake frames for another broker group, which checks the login again. Call it once. */
  takeReplay(virtualHost: string): Buffer {
    const { channelsMax: channelMax, frameBytesMax: frameMax, heartbeatSeconds: heartbeat } = this
    const startOk = this.#startOk as Buffer
    this.#startOk = undefined
    const tuneOk = methodFrame(0, 'connection.tune-ok', { channelMax, frameMax, heartbeat })
    return Buffer.concat([
      PROTOCOL_HEADER,
      startOk,
      tuneOk,
      methodFrame(0, 'connection.open', { virtualHost }),
    ])
  }

  /** @returns undefined if the credentials are refused */
  logIn(proof: LoginProof, request: MethodName): Promise<VhostLogin | undefined> {
    return logInPeer(this.#parts, this.#peer, proof, request)
  }
}

/** Validates a limit from `connection.tune-ok`. @param value 0 if the client has no limit of its own */
function negotiateLimit(name: string, value: number, min: number, max: number): number {
  if (value === 0 || (value >= min && value <= max)) return value || max
  const problem =
    value < min
      ? `lower than the minimum allowed value (${min})`
      : `higher than the maximum allowed value (${max})`
  throw new AmqpError('NOT_ALLOWED', `negotiated ${name} = ${value} is ${problem}`)
}
