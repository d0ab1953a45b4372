import { hasJwtForm } from '../../../../auth/identity.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import { JmsConnection } from '../../jms/jms-connection.ts'
import type { JmsParts } from '../../jms/model/parts.ts'
import { Refusal, refusalOf } from '../../jms/model/refusal.ts'
import type { HandshakeInfo } from '../../jms/model/requests.ts'
import { CONNECTION_CONTROL, CONNECTION_INFO, KEEP_ALIVE, REMOVE_INFO, SHUTDOWN } from '../codec/commands.ts'
import { frameOf, type ValueOf } from '../codec/shape.ts'
import { Splitter } from '../codec/splitter.ts'
import { ClientState } from './client-state.ts'
import { handleCommand } from './handlers.ts'
import { brokerHandshakeFor, negotiateWireFormat, type WireFormat } from './handshake.ts'
import { Replies, type ReplyToken } from './replies.ts'

type ConnectionInfo = ValueOf<typeof CONNECTION_INFO>

/** The login timeout in seconds for a client without keep-alives. ActiveMQ's client logs in only on first use. */
const LOGIN_TICKS_MAX = 60

/** An OpenWire socket. Its client can log in, log out, and log in again. */
export class OpenWireConnection extends JmsConnection<ReplyToken> {
  protected readonly splitter: Splitter = new Splitter(this.input)
  #replies: Replies | undefined
  #state: ClientState | undefined
  /** The client's `WireFormatInfo` frame, kept for a replay to another broker group. */
  #firstFrame = NO_BYTES
  #ticksSinceKeepAlive = 0

  constructor(link: PeerLink, parts: JmsParts) {
    super(link, parts)
    this.start()
  }

  answer(tokens: readonly ReplyToken[], refusal: Refusal | undefined): void {
    if (this.isOver) return
    if (tokens.length === 0) this.#replies?.answer(undefined, refusal)
    for (const token of tokens) this.#replies?.answer(token, refusal)
  }

  protected handleFrame(): boolean {
    const splitter = this.splitter
    const { reader } = splitter
    splitter.tokenBytes = this.parts.accounts.tokens?.loginBytes ?? 0
    // The size limit must not change in the middle of a frame.
    if (splitter.restBytes === 0)
      splitter.bodyBytesMax = this.#state ? this.parts.broker.settings.maxMessageSize : 0
    if (!splitter.next()) return false
    const bytes = reader.end - reader.at
    if (this.#replies) this.#handle(reader.byte(), this.#replies)
    else this.#negotiate()
    this.countRequest(bytes)
    return true
  }

  /** Sends the closing error, except for `unavailable`: a client fails over silently only if it gets no error. */
  protected sendEnd(refusal: Refusal): void {
    if (refusal.reason !== 'unavailable') this.#replies?.answer(undefined, refusal)
  }

  protected tickHeartbeat(): void {
    const silentMs = this.#replies?.agreement.silentMs
    if (!silentMs || ++this.#ticksSinceKeepAlive < Math.floor(silentMs / 3000)) return
    this.#ticksSinceKeepAlive = 0
    this.#replies?.send(KEEP_ALIVE, {})
  }

  protected override closed(): void {
    super.closed()
    this.#state?.end()
  }

  #negotiate(): void {
    const { reader } = this.splitter
    this.#firstFrame = Buffer.from(reader.buffer.subarray(reader.at - 4, reader.end))
    this.countMemory(this.#firstFrame.length)
    const agreement = negotiateWireFormat(reader.byte(), reader)
    const { delayMs, silentMs, version } = agreement
    reader.version = version
    this.#replies = new Replies(this, agreement)
    if (silentMs > 0) this.silentTicksMax = Math.ceil((silentMs + delayMs) / 1000)
    else this.loginTicksMax = LOGIN_TICKS_MAX
    if (this.isFromGroup) return
    this.output.append(brokerHandshakeFor(agreement))
    this.markDirty()
  }

  #handle(type: number, replies: Replies): void {
    const { cutBytes, reader } = this.splitter
    const { at } = reader
    const commandId = reader.int()
    const token = reader.flag() ? commandId : undefined
    const state = this.#state
    reader.at = at
    if (type === KEEP_ALIVE.type) {
      if (token !== undefined) replies.send(KEEP_ALIVE, {})
    } else if (type === SHUTDOWN.type) this.end()
    else if (state) {
      handleCommand(state, type, reader, token, cutBytes)
      if (state.client.isEnded) this.#logOut()
    } else if (type === CONNECTION_INFO.type)
      this.hold(this.#open(CONNECTION_INFO.read(reader), token, replies))
    else if (type === REMOVE_INFO.type || type === CONNECTION_CONTROL.type) replies.answer(token, undefined)
    else throw new Refusal('invalid', `the command ${type} must follow a ConnectionInfo`)
  }

  async #open(info: ConnectionInfo, token: number | undefined, replies: Replies): Promise<void> {
    const { hasFailover = false, password = '', user } = info
    const { agreement } = replies
    try {
      const login = await this.logIn(
        user || hasJwtForm(password) ? { user: user ?? '', password } : undefined,
      )
      const client = await this.enterVhost(login, handshakeInfoOf(info, agreement), () =>
        Buffer.concat([
          this.#firstFrame,
          frameOf(agreement.version, CONNECTION_INFO, info),
          this.splitter.unread(),
        ]),
      )
      if (!client) return
      this.#state = new ClientState(client, replies, hasFailover)
      client.confirm(token)
    } catch (error) {
      const refusal = refusalOf(error, this.parts.log)
      if (refusal.reason !== 'unavailable' && token !== undefined) this.answer([token], refusal)
      // Keep the connection after a refused client id, because the application may try another one.
      if (refusal.reason !== 'clientId' || token === undefined) throw refusal
    }
  }

  #logOut(): void {
    this.#state?.end()
    this.#state = undefined
    this.client = undefined
  }
}

function handshakeInfoOf(
  { clientId, connectionId, user }: ConnectionInfo,
  agreement: WireFormat,
): HandshakeInfo {
  return {
    protocol: `OpenWire ${agreement.version}`,
    clientId,
    connectionId: connectionId?.connection ?? '',
    mechanism: user ? 'PLAIN' : 'ANONYMOUS',
    heartbeatSeconds: Math.ceil(agreement.silentMs / 1000),
    product: agreement.product,
    version: agreement.release,
    language: agreement.isJava ? 'JAVA' : 'OTHER',
  }
}
