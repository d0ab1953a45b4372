import { MqError } from '../base/errors.ts'
import type { Connection } from '../base/host.ts'
import type { StatedOrigin } from '../base/peer.ts'
import { FRAME_LENGTH_MAX, FrameReader, HEADER_BYTES_MAX, SerializeType } from '../protocol/frame/frame.ts'
import type { HeaderScan } from '../protocol/frame/header-scan.ts'
import { Language } from '../protocol/frame/language.ts'
import { statedOriginOf } from '../protocol/frame/origin.ts'
import {
  type CommandParts,
  commandOf,
  encodeBeforeBody,
  type RemotingCommand,
} from '../protocol/frame/remoting-command.ts'
import type { Response } from '../protocol/frame/request.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { RequestSigner } from '../protocol/frame/signature.ts'
import { SMALL_ITEM_BYTES } from '../transport/memory-budget.ts'
import { PeerConnection } from '../transport/peer-connection.ts'
import { PEER_LIMITS, type PeerLimits, type PeerLink, type PeerParts } from '../transport/peer-link.ts'
import { PendingRequests, type ResponseListener } from './pending-requests.ts'

/** Maximum size of a response body, so that it fits into a frame with any header. */
const RESPONSE_BODY_BYTES_MAX = FRAME_LENGTH_MAX - HEADER_BYTES_MAX

/** Limits of one connection. */
export interface ConnectionLimits extends PeerLimits {
  /** Maximum size of a frame after its length field. */
  readonly frameLengthMax: number
  /** Maximum size of a frame's header. */
  readonly headerBytesMax: number
}

export const CONNECTION_LIMITS: ConnectionLimits = {
  ...PEER_LIMITS,
  frameLengthMax: FRAME_LENGTH_MAX,
  headerBytesMax: HEADER_BYTES_MAX,
}

/**
 * Limits for clients. Headers may be as long as a frame, because the response to a batch lists all
 * its messages there.
 */
export const CLIENT_LIMITS: ConnectionLimits = { ...CONNECTION_LIMITS, headerBytesMax: FRAME_LENGTH_MAX }

/** Receives the requests of a connection. */
export interface RequestSink {
  /**
   * Handles the request whose header was just scanned, and responds through the connection, now or
   * later.
   * @throws MqError badFrame, badHeader when the connection must be closed
   */
  dispatch(connection: RemotingConnection, header: HeaderScan, bodyAt: number, bodyEnd: number): void
}

/** Parts that all connections of a client or server share. */
export interface RemotingParts extends PeerParts {
  /** The header parser. All connections can share one, because each header is handled before the next is read. */
  readonly scan: HeaderScan
  readonly dispatcher: RequestSink
  readonly limits: ConnectionLimits
  /** Language code in outgoing requests. Default: Java. */
  readonly language?: number | undefined
  /** Signs outgoing requests. Default: none. */
  readonly signer?: RequestSigner | undefined
}

/**
 * A connection that carries RocketMQ frames, for clients and servers. It passes incoming requests
 * to the dispatcher, and matches responses to outgoing requests. All output of a turn is sent in
 * one write.
 */
export class RemotingConnection extends PeerConnection {
  /** Header format of the peer's last frame. Responses use the same. */
  serializeType: number = SerializeType.JSON
  /** Language code and version number of the peer, from its last request. */
  language: number = Language.JAVA
  version = 0
  /** State that a gateway keeps for this peer. */
  attachment: object | undefined
  /** The address of the user for whom the peer acts, if the peer is a tool that has reported one. */
  origin: StatedOrigin | undefined
  readonly #parts: RemotingParts
  readonly #reader: FrameReader
  readonly #pending: PendingRequests
  #nextOpaque = 0

  constructor(parts: RemotingParts & PeerLink) {
    super(parts)
    this.#parts = parts
    this.#reader = new FrameReader(parts.limits.frameLengthMax, parts.limits.headerBytesMax, this.input)
    this.#pending = new PendingRequests(parts.clock, this.address)
    this.start()
  }

  /** Sets the callback for when requests time out and the peer has stopped responding altogether. */
  whenSilent(callback: () => void): void {
    this.#pending.onSilent = callback
  }

  /** Hands the connection over to another protocol, which gets all bytes after the current request. */
  release(): Connection {
    return this.handOver(this.#reader.unread())
  }

  /** Sends the response to a request. */
  respond(opaque: number, response: Response): void {
    const { code = ResponseCode.SUCCESS, remark, extFields, body } = withinLimit(response)
    this.send({
      code,
      opaque,
      flag: 1,
      ...(remark !== undefined && { remark }),
      ...(extFields && { extFields }),
      ...(body && { body }),
    })
  }

  /** Whether a large body must wait for the peer to read, because sending it now could close the connection. */
  lacksRoomFor(bytes: number): boolean {
    // Never wait without a memory budget (`room`), because the waiting bodies could then use unlimited memory.
    if (bytes <= SMALL_ITEM_BYTES || !this.room || this.isClosed) return false
    const { unreadBytesMax } = this.#parts.limits
    return this.unsentBytes > Math.max(unreadBytesMax, 2 * unreadBytesMax - bytes)
  }

  /** Sends a command in the header format of the peer. */
  send(command: CommandParts): void {
    if (this.isClosed) return
    const { body } = command
    const start = encodeBeforeBody(command, this.serializeType)
    this.output.reserve(start.length + (body?.length ?? 0))
    this.output.append(start)
    if (body) this.output.append(body)
    this.markDirty()
  }

  /** Sends a request. The listener is called for its response, its timeout, or the end of the connection. */
  request(command: Omit<CommandParts, 'opaque'>, timeoutMs: number, listener: ResponseListener): void {
    if (this.isClosed) {
      listener.failed(new MqError('connectionLost', `the connection to ${this.address} is closed`))
      return
    }
    const opaque = this.expectResponse(timeoutMs, listener)
    try {
      this.send(this.#withLanguageAndSignature({ ...command, opaque }))
    } catch (error) {
      this.#pending.forget(opaque)
      throw error
    }
  }

  /**
   * Registers a request whose frame the caller writes to `output` in this turn. The connection must
   * be open.
   * @returns the opaque number for the frame
   */
  expectResponse(timeoutMs: number, listener: ResponseListener): number {
    const opaque = this.allocateOpaque()
    this.#pending.add(opaque, timeoutMs, listener)
    return opaque
  }

  /**
   * Like `request`, but returns a promise of the response.
   * @throws MqError timeout, connectionLost, badHeader
   */
  invoke(command: Omit<CommandParts, 'opaque'>, timeoutMs: number): Promise<RemotingCommand> {
    return new Promise((resolve, failed) =>
      this.request(command, timeoutMs, {
        responded: (header, bodyAt, bodyEnd) => {
          try {
            resolve(commandOf(header, Buffer.from(header.buffer.subarray(bodyAt, bodyEnd))))
          } catch (error) {
            // Reject on a decoding error: the request has no timeout any more, so it would hang.
            failed(error)
          }
        },
        failed,
      }),
    )
  }

  /** Sends a request without a response. */
  sendOneway(command: Omit<CommandParts, 'opaque' | 'flag'>): void {
    this.send(this.#withLanguageAndSignature({ ...command, opaque: this.allocateOpaque(), flag: 2 }))
  }

  /** Adds the language and the signature to an outgoing request. */
  #withLanguageAndSignature(command: CommandParts): CommandParts {
    const { language, signer } = this.#parts
    return {
      ...command,
      ...(language !== undefined && { language }),
      ...(signer && { extFields: signer.signed(command.extFields, command.body) }),
    }
  }

  protected override get partialRequestBytes(): number {
    return this.#reader.restBytes
  }

  protected override received(chunk: Buffer): void {
    this.#reader.push(chunk)
  }

  protected override copyUnhandledInput(): void {
    this.#reader.hold()
  }

  protected override releaseInputBuffers(): void {
    this.#reader.clear()
  }

  protected override handleNext(): boolean {
    const reader = this.#reader
    if (!reader.next()) return false
    const { scan, dispatcher } = this.#parts
    scan.read(reader.buffer, reader.headerAt, reader.headerEnd, reader.serializeType)
    this.serializeType = reader.serializeType
    if (scan.isResponse) {
      this.responded(scan, reader.headerEnd, reader.bodyEnd)
      return true
    }
    this.language = scan.language
    this.version = scan.version
    const bytes = reader.bodyEnd - reader.headerAt
    if (scan.code === RequestCode.TERN_STATE_ORIGIN) this.#recordOrigin(scan)
    else dispatcher.dispatch(this, scan, reader.headerEnd, reader.bodyEnd)
    this.countRequest(bytes)
    return true
  }

  /**
   * Records the user address that a tool acts for. It bypasses the dispatcher, whose refusal or delay would attribute
   * later requests to the tool's own address. No signature is needed: an unproven address gives no rights.
   */
  #recordOrigin(header: HeaderScan): void {
    this.origin = statedOriginOf(header)
    if (!header.isOneway) this.respond(header.opaque, {})
  }

  /** The frame that is being handled. */
  protected get frame(): Buffer {
    return this.#reader.frame
  }

  /** Called for each response of the peer. */
  protected responded(header: HeaderScan, bodyAt: number, bodyEnd: number): void {
    this.#pending.responded(header, bodyAt, bodyEnd)
  }

  protected override closed(error: Error | undefined): void {
    this.#pending.failAll(error)
  }

  /** Returns the next opaque number for outgoing requests. */
  allocateOpaque(): number {
    this.#nextOpaque = (this.#nextOpaque + 1) & 0x7fffffff
    return this.#nextOpaque
  }
}

/** Replaces a response that exceeds the frame limit of the peer by an error. */
function withinLimit(response: Response): Response {
  const bytes = response.body?.length ?? 0
  if (bytes <= RESPONSE_BODY_BYTES_MAX) return response
  const remark = `the response has ${bytes} bytes; the maximum is ${RESPONSE_BODY_BYTES_MAX}`
  return { code: ResponseCode.SYSTEM_ERROR, remark }
}
