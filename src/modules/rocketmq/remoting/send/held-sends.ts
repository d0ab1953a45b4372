import { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { FastHandler, RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'

/** @returns a promise if the next send of its connection must wait. It never rejects */
export type Send = (...request: Parameters<FastHandler>) => Promise<void> | undefined

/** Keeps the sends to a pending topic, in order. The other requests of their connections do not wait. */
export class HeldSends {
  readonly #dispatcher: RequestDispatcher
  readonly #send: Send
  #scan: HeaderScan | undefined
  /** The end of the last send, by topic and connection. */
  readonly #last = new WeakMap<Promise<void>, Map<RemotingConnection, Promise<void>>>()

  constructor(dispatcher: RequestDispatcher, send: Send) {
    this.#dispatcher = dispatcher
    this.#send = send
  }

  /** @param created see `TopicPending` */
  hold(created: Promise<void>, connection: RemotingConnection, header: HeaderScan, bodyEnd: number): void {
    const { at, code, end, isOneway, opaque, serializeType } = header
    const frame = Buffer.from(header.buffer.subarray(at, bodyEnd))
    const last = this.#last.get(created) ?? new Map<RemotingConnection, Promise<void>>()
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
      connection.countKept(-frame.length)
      connection.ended()
    }
    connection.began()
    connection.countKept(frame.length)
    this.#last.set(created, last.set(connection, send()))
  }
}
