import { MqError, messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { Release } from '../../base/release.ts'

/** The name by which a slave calls its master. */
export const MASTER = 'master'

const TIMEOUT_MS = 10_000
const CONTENT_BYTES_MAX = 4 * 1024 * 1024

/** A message is `kind:uint8 id:uint32 content`. The content of a request begins with a line `group/name`. */
const Kind = { REQUEST: 1, RESPONSE: 2, FAILURE: 3 } as const
const HEAD_BYTES = 5

/** Authenticated connections to the other replicas. */
export interface CallTransport {
  /** Returns the names of the connected replicas that take calls. */
  peers(): readonly string[]
  /** @returns false if the message is dropped */
  send(peer: string, message: Buffer): boolean
  /** Returns the id of the group of this store, if the connections do not prove it. Both sides must have the same. */
  group?(): string
}

type Handler = (request: Buffer, from: string) => Buffer | Promise<Buffer>

interface OpenCall {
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
  readonly #open = new Map<number, OpenCall>()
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

  /** Answers the calls of a name. The caller gets the text of an error. */
  serve(name: string, handler: Handler): void {
    this.#handlers.set(name, handler)
  }

  /** @throws MqError refused if the handler fails; connectionLost, timeout, invalidParameter */
  call(peer: string, name: string, request: Buffer): Promise<Buffer> {
    const { clock, random } = this.#host
    // a response to the previous broker on this connection must match no call
    const id = ((this.#lastId ?? random.u32()) + 1) >>> 0
    this.#lastId = id
    return new Promise((resolve, reject) => {
      const content = [Buffer.from(`${this.#prefix}${name}\n`), limited(request)]
      const timer = clock.after(TIMEOUT_MS, () =>
        this.#end(id)?.reject(
          new MqError('timeout', `${peer} did not respond within ${TIMEOUT_MS / 1000} s`),
        ),
      )
      this.#open.set(id, { peer, timer, resolve, reject })
      if (!this.peers().includes(peer) || !this.#send(peer, Kind.REQUEST, id, content)) this.#cancel(id, peer)
    })
  }

  /** Handles a message of a replica, which is valid during the call. Ignores what it cannot read. */
  take(peer: string, message: Buffer): void {
    if (this.#isStopped || message.length < HEAD_BYTES) return
    const id = message.readUInt32BE(1)
    const content = Buffer.from(message.subarray(HEAD_BYTES))
    if (message[0] === Kind.REQUEST) void this.#respond(peer, id, content)
    else if (this.#open.get(id)?.peer !== peer) return
    else if (message[0] === Kind.RESPONSE) this.#end(id)?.resolve(content)
    else this.#end(id)?.reject(new MqError('refused', content.toString()))
  }

  /** Fails the calls to a replica that will not respond. */
  disconnected(peer: string): void {
    for (const [id, call] of this.#open) if (call.peer === peer) this.#cancel(id, peer)
  }

  stop(): void {
    this.#isStopped = true
    for (const [id, { peer }] of this.#open) this.#cancel(id, peer)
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
      this.#send(peer, Kind.RESPONSE, id, [limited(await handler(content.subarray(lineEnd + 1), peer))])
    } catch (error) {
      this.#send(peer, Kind.FAILURE, id, [Buffer.from(messageOf(error))])
    }
  }

  #send(peer: string, kind: number, id: number, content: readonly Buffer[]): boolean {
    if (this.#isStopped) return false
    const message = Buffer.concat([Buffer.alloc(HEAD_BYTES, kind), ...content])
    message.writeUInt32BE(id, 1)
    return this.#transport.send(peer, message)
  }

  #cancel(id: number, peer: string): void {
    this.#end(id)?.reject(new MqError('connectionLost', `${peer} is not connected`))
  }

  #end(id: number): OpenCall | undefined {
    const call = this.#open.get(id)
    this.#open.delete(id)
    call?.timer.cancel()
    return call
  }
}

/** Whether a program knows the frames of calls. Older ones would close the connection. */
export function takesCalls(release: Release | undefined): boolean {
  return (release?.level ?? 0) >= 3
}

function limited(content: Buffer): Buffer {
  if (content.length <= CONTENT_BYTES_MAX) return content
  throw new MqError(
    'invalidParameter',
    `a call has at most ${CONTENT_BYTES_MAX} bytes, not ${content.length}`,
  )
}
