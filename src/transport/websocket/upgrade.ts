import { createHash } from 'node:crypto'
import type { Connection, Logger } from '../../base/host.ts'
import { isAllowedOrigin } from './origins.ts'

/** The GUID that is appended to the client's key to compute `Sec-WebSocket-Accept` (RFC 6455 §1.3). */
const KEY_SUFFIX = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
const VERSION = '13'

const REQUEST_BYTES_MAX = 64 * 1024

/** Header lines are cut at this length. That is enough for those that are used; others, like cookies, are ignored. */
const LINE_BYTES_MAX = 512

const USED_HEADER = /^(connection|host|origin|upgrade|sec-websocket-(?:key|protocol|version)):(.*)/is

/** How a protocol uses WebSocket. */
export interface WebSocketRules {
  /** The accepted subprotocols. A client may also request none. */
  readonly subprotocols: readonly string[]
  /** Whether text frames count as data too. They must be UTF-8. */
  readonly acceptsText: boolean
  /** Whether the protocol writes its own frame headers (`frameOf`). Default: each write is one binary message. */
  readonly writesFrames?: boolean
  /** The name of the setting whose value `origins` returns, for error messages. */
  readonly originsSetting: string
  /** Returns the web page origins that may connect besides the broker's own, joined by commas, or `*` for all. */
  origins(): string
  /** A logger, which must be rate-limited. */
  readonly log: Logger
}

interface Response {
  readonly text: string
  readonly refusal?: string
}

/** The HTTP request that opens a WebSocket (RFC 6455 §4.2). Its memory is small and bounded, so no budget counts it. */
export class UpgradeRequest {
  readonly #headers = new Map<string, string>()
  #line = ''
  #bytes = 0

  /** Returns where the request ends in this chunk, or -1 if more must follow. */
  read(chunk: Buffer): number {
    for (let at = 0; at < chunk.length; ) {
      const lineEnd = chunk.indexOf('\n', at) + 1
      const end = lineEnd || chunk.length
      this.#line += chunk.toString('latin1', at, Math.min(end, at + LINE_BYTES_MAX - this.#line.length))
      this.#bytes += end - at
      if (this.#bytes > REQUEST_BYTES_MAX || /^\r?\n/.test(this.#line)) return end
      if (lineEnd > 0) this.#endLine()
      at = end
    }
    return -1
  }

  respond(connection: Connection, rules: WebSocketRules): Response {
    const header = (name: string): string => this.#headers.get(name) ?? ''
    const [key, origin] = [header('sec-websocket-key'), header('origin')]
    if (this.#bytes > REQUEST_BYTES_MAX)
      return refusalResponse(
        '431 Request Header Fields Too Large',
        `the request exceeds ${REQUEST_BYTES_MAX} bytes`,
      )
    if (!/^websocket$/i.test(header('upgrade')) || header('sec-websocket-version') !== VERSION)
      return refusalResponse(
        '426 Upgrade Required',
        `this port serves no HTTP but WebSocket version ${VERSION}`,
      )
    if (!/(^|,)\s*upgrade\s*(,|$)/i.test(header('connection')))
      return refusalResponse(
        '400 Bad Request',
        'the header Connection must list Upgrade. A proxy has to set it too',
      )
    if (!/^[A-Za-z\d+/]{22}==$/.test(key))
      return refusalResponse('400 Bad Request', 'Sec-WebSocket-Key must be 16 bytes in base64')
    if (!isAllowedOrigin({ origin, host: header('host') }, connection, rules.origins()))
      return refusalResponse(
        '403 Forbidden',
        `origin ${JSON.stringify(origin)} is not in ${rules.originsSetting}`,
      )
    const offered = header('sec-websocket-protocol').split(/\s*,\s*/)
    const chosen = offered.find((name) => name === '' || rules.subprotocols.includes(name))
    if (chosen === undefined)
      return refusalResponse('400 Bad Request', `the subprotocol must be ${rules.subprotocols.join(' or ')}`)
    const accept = createHash('sha1').update(`${key}${KEY_SUFFIX}`).digest('base64')
    const lines = ['Connection: Upgrade', `Sec-WebSocket-Accept: ${accept}`]
    if (chosen !== '') lines.push(`Sec-WebSocket-Protocol: ${chosen}`)
    return { text: headOf('101 Switching Protocols', lines) }
  }

  #endLine(): void {
    const [, written, value = ''] = USED_HEADER.exec(this.#line) ?? []
    this.#line = ''
    if (written === undefined) return
    const name = written.toLowerCase()
    const before = this.#headers.get(name) ?? ''
    if (before.length + value.length < LINE_BYTES_MAX)
      this.#headers.set(name, `${before && `${before},`}${value.trim()}`)
  }
}

function refusalResponse(status: string, refusal: string): Response {
  const lines = ['Connection: close', 'Content-Type: text/plain', `Sec-WebSocket-Version: ${VERSION}`]
  return { refusal, text: `${headOf(status, lines)}${refusal}\n` }
}

function headOf(status: string, lines: readonly string[]): string {
  return `HTTP/1.1 ${status}\r\nUpgrade: websocket\r\n${lines.join('\r\n')}\r\n\r\n`
}
