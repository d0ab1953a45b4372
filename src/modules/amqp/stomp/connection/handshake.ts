import { hasJwtForm } from '../../../../auth/identity.ts'
import type { LoginProof } from '../../../../auth/login.ts'
import type { TlsFacts } from '../../../../base/host.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { HandshakeInfo } from '../../jms/model/requests.ts'
import { type Headers, VERSIONS, type Version } from '../codec/headers.ts'
import type { StompSettings } from '../settings.ts'

/** The shortest heart-beat interval, because timers tick once per second. */
const BEAT_MS_MIN = 1000

/** Tells the broker group that gets a forwarded client to write WebSocket frames. */
export const WEB_SOCKET_HEADER = 'ternmq-websocket'

interface ConnectOptions {
  readonly version: Version
  /** The heart-beat intervals for sending and receiving. 0: none. */
  readonly sendMs: number
  readonly receiveMs: number
  readonly proof: LoginProof | undefined
  readonly greeting: HandshakeInfo
}

/** Parses a CONNECT frame, and negotiates the version and heart-beats. */
export function readConnect(
  headers: Headers,
  tls: TlsFacts | undefined,
  settings: StompSettings,
): ConnectOptions {
  const offered = (headers.get('accept-version') ?? '1.0').split(',').map((each) => each.trim())
  const version = VERSIONS.find((each) => offered.includes(each))
  const beats = /^(\d{1,10}) *, *(\d{1,10})$/.exec(headers.get('heart-beat') ?? '0,0')
  if (!version) throw new Refusal('unsupported', `accept-version must have one of ${VERSIONS.join(', ')}`)
  if (!beats) throw new Refusal('invalid', 'the header heart-beat must have two numbers, such as 10000,10000')
  const [receiveMs = 0, sendMs = 0] =
    version === '1.0' ? [] : beats.slice(1).map((ms) => Number(ms) && Math.max(Number(ms), BEAT_MS_MIN))
  const [mechanism, proof] = proofOf(headers, tls, settings)
  const greeting = {
    ...{ protocol: `STOMP ${version}`, host: headers.get('host'), clientId: headers.get('client-id') },
    ...{ mechanism, heartbeatSeconds: Math.ceil(receiveMs / 1000), product: '', version, language: '' },
  }
  return { version, sendMs, receiveMs, proof, greeting }
}

/** Rebuilds CONNECT for another broker group. The added header comes first, so a client cannot override it. */
export function replayOf(headers: Headers, isWebSocket: boolean): Buffer {
  const lines = Array.from(headers, ([name, value]) => `${name}:${value}\n`).join('')
  return Buffer.from(`CONNECT\n${WEB_SOCKET_HEADER}:${isWebSocket}\ncontent-length:0\n${lines}\n\0`)
}

function proofOf(
  headers: Headers,
  tls: TlsFacts | undefined,
  { stompCertificateUser: part }: StompSettings,
): [mechanism: string, proof?: LoginProof] {
  const [user = '', password = ''] = [headers.get('login'), headers.get('passcode')]
  if (user || hasJwtForm(password)) return ['PLAIN', { user, password }]
  const certified = part !== 'none' && (part === 'CN' ? tls?.commonName : tls?.subject)
  return certified ? ['EXTERNAL', { user: certified, isCertified: true }] : ['ANONYMOUS']
}
