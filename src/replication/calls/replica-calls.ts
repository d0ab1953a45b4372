import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { Release } from '../../base/release.ts'

/** The name by which a slave calls its master. */
export const MASTER = 'master'

const TIMEOUT_MS = 10_000
const CONTENT_BYTES_MAX = 4 * 1024 * 1024

/** A message is `kind:uint8 id:uint32 content`. The content of a request begins with a line `group/name`. */
const MessageKind = { REQUEST: 1, RESPONSE: 2, FAILURE: 3 } as const
const HEAD_BYTES = 5

/** Authenticated connections to the other replicas. */
export interface CallTransport {
  /** Returns the names of the connected replicas that support calls. */
  peers(): readonly string[]
  /** @returns false if the message is dropped */
  send(peer: string, message: Buffer): boolean
  /** Returns this store's group id, which caller and callee must share. Omitted if the connection proves that. */
  group?(): string
}

type Handler = (request: Buffer, from: string) => Buffer | Promise<Buffer>

interface PendingCall {
  readonly peer: string
  readonly timer: Timer
  readonly resolve: (response: Buffer) => void
  readonly reject: (error: MqError) => void
}

/** Requests and responses between the replicas of a group, on the connections that copy the log. */
export class ReplicaCalls {
  readonly #host: Pick<Host, 'clock' | 'random'>
  readonly #transport: CallTransport
  readonly #handlers = new Map<string, Handler>()
  readonly #pendingCalls = new Map<number, PendingCall>()
  #lastId: number | undefined
  #isStopped = false

  constructor(host: Pick<Host, 'clock' | 'random'>, transport: CallTransport) {
    this.#host = host
    this.#transport = transport
  }

  /** Returns the replicas that can be called now. */
  peers(): readonly string[] {
    return this.#isStopped ? [] : this.#transport.peers()
  }

  /** Registers the handler for a call name. If the handler throws, the caller gets the error text. */
  serve(name: string, handler: Handler): void {
    this.#handlers.set(name, handler)
  }

  /** @throws MqError refused if the handler fails; connectionLost, timeout, invalidParameter */
  call(peer: string, name: string, request: Buffer): Promise<Buffer> {
    const { clock, random } = this.#host
    // Start at a random id, so that a late response from before a broker restart matches no call.
    const id = ((this.#lastId ?? random.u32()) + 1) >>> 0
    this.#lastId = id
    return new Promise((resolve, reject) => {
      const content = [Buffer.from(`${this.#prefix}${name}\n`), checkedSize(request)]
      const timer = clock.after(TIMEOUT_MS, () =>
        this.#removeCall(id)?.reject(
          new MqError('timeout', `${peer} did not respond within ${TIMEOUT_MS / 1000} s`),
        ),
      )
      this.#pendingCalls.set(id, { peer, timer, resolve, reject })
      if (!this.peers().includes(peer) || !this.#send(peer, MessageKind.REQUEST, id, content))
        this.#cancel(id, peer)
    })
  }

  /** Handles a replica's message and ignores malformed ones. The buffer is valid only during this call. */
  handleMessage(peer: string, message: Buffer): void {
    if (this.#isStopped || message.length < HEAD_BYTES) return
    const id = message.readUInt32BE(1)
    const content = Buffer.from(message.subarray(HEAD_BYTES))
    if (message[0] === MessageKind.REQUEST) void this.#respond(peer, id, content)
    else if (this.#pendingCalls.get(id)?.peer !== peer) return
    else if (message[0] === MessageKind.RESPONSE) this.#removeCall(id)?.resolve(content)
    else this.#removeCall(id)?.reject(new MqError('refused', content.toString()))
  }

  /** Fails all pending calls to a disconnected replica. */
  disconnected(peer: string): void {
    for (const [id, call] of this.#pendingCalls) if (call.peer === peer) this.#cancel(id, peer)
  }

  stop(): void {
    this.#isStopped = true
    for (const [id, { peer }] of this.#pendingCalls) this.#cancel(id, peer)
  }

  get #prefix(): string {
    return `${this.#transport.group?.() ?? ''}/`
  }

  async #respond(peer: string, id: number, content: Buffer): Promise<void> {
    try {
      const lineEnd = content.indexOf('\n')
      const line = content.toString('utf8', 0, lineEnd)
      if (!line.startsWith(this.#prefix)) throw new MqError('refused', 'its store is not of this group')
      const handler = this.#handlers.get(line.slice(this.#prefix.length))
      if (!handler) throw new MqError('notSupported', `it does not know the call ${line}`)
      this.#send(peer, MessageKind.RESPONSE, id, [
        checkedSize(await handler(content.subarray(lineEnd + 1), peer)),
      ])
    } catch (error) {
      this.#send(peer, MessageKind.FAILURE, id, [Buffer.from(messageOf(error))])
    }
  }

  #send(peer: string, kind: number, id: number, content: readonly Buffer[]): boolean {
    if (this.#isStopped) return false
    const message = Buffer.concat([Buffer.alloc(HEAD_BYTES, kind), ...content])
    message.writeUInt32BE(id, 1)
    return this.#transport.send(peer, message)
  }

  #cancel(id: number, peer: string): void {
    this.#removeCall(id)?.reject(new MqError('connectionLost', `${peer} is not connected`))
  }

  #removeCall(id: number): PendingCall | undefined {
    const call = this.#pendingCalls.get(id)
    this.#pendingCalls.delete(id)
    call?.timer.cancel()
    return call
  }
}

/** Whether a release supports `ReplicaCalls`. Older releases would close the connection on such a frame. */
export function supportsReplicaCalls(release: Release | undefined): boolean {
  return (release?.level ?? 0) >= 3
}

function checkedSize(content: Buffer): Buffer {
  if (content.length <= CONTENT_BYTES_MAX) return content
  throw new MqError(
    'invalidParameter',
    `a call has at most ${CONTENT_BYTES_MAX} bytes, not ${content.length}`,
  )
}
