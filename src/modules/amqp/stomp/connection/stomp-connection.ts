import { RELEASE } from '../../../../base/release.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import { OptionalWebSocket } from '../../../../transport/websocket/optional-websocket.ts'
import { JmsConnection } from '../../jms/jms-connection.ts'
import type { JmsParts } from '../../jms/model/parts.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import { StompReader } from '../codec/frame-reader.ts'
import { StompWriter } from '../codec/frame-writer.ts'
import { flagOf, type Headers, lineOf, linesOf, VERSIONS } from '../codec/headers.ts'
import type { StompSettings } from '../settings.ts'
import { readConnect, replayOf, WEB_SOCKET_HEADER } from './handshake.ts'
import { entryBytes, type Receipt } from './parts.ts'
import { StompSession } from './stomp-session.ts'

const HEAD_BYTES_MAX = 64 * 1024

/** A STOMP connection. Any refusal closes it, after the receipts for the earlier frames. */
export class StompConnection extends JmsConnection<Receipt> {
  readonly #settings: StompSettings
  protected readonly splitter: StompReader = new StompReader(this.input)
  readonly #writer = new StompWriter(this)
  #session: StompSession | undefined
  #refusedReceipt: string | undefined
  /** The seconds between heart-beats to the client. 0: none. */
  #ticksPerBeat = 0
  #ticks = 0
  /** The memory charged for the headers of an incomplete frame. */
  #headBytes = 0

  constructor(link: PeerLink, parts: JmsParts, settings: StompSettings) {
    super(link, parts)
    this.#settings = settings
    this.#writer.addsLineFeed = settings.stompTrailingLineFeed
    this.splitter.headBytesMax += parts.accounts.tokens?.loginBytes ?? 0
    this.start()
  }

  override answer(receipts: readonly Receipt[], refusal: Refusal | undefined): void {
    if (this.isOver) return
    if (refusal) {
      this.#refusedReceipt = receipts.find((each) => typeof each === 'string')
      this.fail(refusal)
      return
    }
    for (const receipt of receipts) {
      if (typeof receipt === 'function') receipt()
      else {
        this.countRetained(-receipt.length)
        this.#writer.write('RECEIPT', lineOf('receipt-id', receipt))
      }
    }
  }

  protected override handleFrame(): boolean {
    const { client } = this
    try {
      if (!client?.hasRefused) return this.#readFrame()
    } catch (error) {
      if (!client) throw error
      client.refuse(this.splitter.headers.get('receipt'), error)
    }
    client.window.close()
    this.releaseInputBuffers()
    return false
  }

  protected override sendEnd({ message, reason }: Refusal): void {
    const body = Buffer.from(message.replaceAll('\0', ' '))
    const headers = {
      ...{ message, reason, 'receipt-id': this.#refusedReceipt },
      ...{ version: this.client ? undefined : VERSIONS.join(), 'content-type': 'text/plain;charset=utf-8' },
    }
    this.#writer.isWebSocket ||= this.#isUpgraded
    this.#writer.write('ERROR', linesOf(Object.entries(headers)), body)
  }

  protected override tickHeartbeat(): void {
    if (this.#ticksPerBeat > 0 && ++this.#ticks % this.#ticksPerBeat === 0 && this.unsentBytes === 0)
      this.#writer.writeHeartBeat()
  }

  get #isUpgraded(): boolean {
    return this.socket instanceof OptionalWebSocket && this.socket.isUpgraded
  }

  #readFrame(): boolean {
    const reader = this.splitter
    const isComplete = reader.next()
    const headBytes = isComplete ? 0 : 2 * reader.headBytes + reader.headers.size * entryBytes('')
    if (headBytes !== this.#headBytes) this.countMemory(headBytes - this.#headBytes)
    this.#headBytes = headBytes
    if (!isComplete) return false
    this.countRequest(reader.headBytes + reader.end - reader.at)
    if (this.#session) {
      this.countRetained(reader.headers.get('receipt')?.length ?? 0)
      this.#session.handle(reader)
    } else if (reader.command === 'CONNECT' || reader.command === 'STOMP')
      this.hold(this.#connect(new Map(reader.headers)))
    else throw new Refusal('invalid', `the first frame must be CONNECT, got ${reader.command}`)
    return true
  }

  async #connect(headers: Headers): Promise<void> {
    const [reader, writer] = [this.splitter, this.#writer]
    writer.isWebSocket = this.isFromGroup ? flagOf(headers, WEB_SOCKET_HEADER) === true : this.#isUpgraded
    const { greeting, proof, receiveMs, sendMs, version } = readConnect(
      headers,
      this.socket.tls,
      this.#settings,
    )
    const client = await this.enterVhost(await this.logIn(proof), greeting, () =>
      Buffer.concat([replayOf(headers, writer.isWebSocket), reader.unread()]),
    )
    if (!client) return
    if ((greeting.host ?? client.host.name) !== client.host.name)
      client.logIgnored('the STOMP header host with a name that no virtual host has')
    if (headers.has('request-id')) client.logIgnored('the STOMP header request-id in CONNECT')
    this.#session = new StompSession(client, writer)
    const reply = {
      version,
      server: `TernMQ/${RELEASE.version}`,
      session: this.#session.id,
      'heart-beat': `${sendMs},${receiveMs}`,
    }
    writer.write('CONNECTED', linesOf(Object.entries(reply)))
    writer.version = version
    reader.version = version
    reader.headBytesMax = HEAD_BYTES_MAX
    reader.bodyBytesMax = this.parts.broker.settings.maxMessageSize
    this.#ticksPerBeat = Math.ceil(sendMs / 2000)
    this.silentTicksMax = Math.ceil((2 * receiveMs) / 1000)
  }
}
