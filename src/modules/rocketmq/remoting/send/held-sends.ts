import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler, RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'

/** Handles a send. @returns a promise, which never rejects, if the connection's next send must wait */
export type SendFunction = (...request: Parameters<FastHandler>) => Promise<void> | undefined

/** Holds sends to a topic that is still being created, in order. Their connections' other requests do not wait. */
export class HeldSends {
  readonly #dispatcher: RequestDispatcher
  readonly #send: SendFunction
  #scan: HeaderScan | undefined
  /** Completion of the last held send, by topic creation and connection. */
  readonly #lastHeldSends = new WeakMap<Promise<void>, Map<RemotingConnection, Promise<void>>>()

  constructor(dispatcher: RequestDispatcher, send: SendFunction) {
    this.#dispatcher = dispatcher
    this.#send = send
  }

  /** @param created resolves when the topic exists (`TopicPending`) */
  hold(created: Promise<void>, connection: RemotingConnection, header: HeaderScan, bodyEnd: number): void {
    const { at, code, end, isOneway, opaque, serializeType } = header
    const frame = Buffer.from(header.buffer.subarray(at, bodyEnd))
    const last = this.#lastHeldSends.get(created) ?? new Map<RemotingConnection, Promise<void>>()
    const send = async (): Promise<void> => {
      try {
        await last.get(connection)
        await created
        this.#scan ??= new HeaderScan()
        this.#scan.read(frame, 0, end - at, serializeType)
        await this.#send(connection, this.#scan, end - at, frame.length)
      } catch (error) {
        this.#dispatcher.refuse(connection, code, { opaque, isOneway }, error)
      }
      connection.countRetained(-frame.length)
      connection.onWaitEnd()
    }
    connection.onWaitStart()
    connection.countRetained(frame.length)
    this.#lastHeldSends.set(created, last.set(connection, send()))
  }
}
