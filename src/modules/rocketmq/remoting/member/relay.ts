import type { RemoteLeader } from '../../../../cluster/client-ports.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { LEADER_LOST } from '../../../../protocol/frame/leader-lost.ts'
import { originRequest } from '../../../../protocol/frame/origin.ts'
import { encodeCommand } from '../../../../protocol/frame/remoting-command.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { PeerLink } from '../../../../transport/peer-link.ts'
import type { RequestTable } from '../requests.ts'
import { ONEWAY_FLAG } from './request-kinds.ts'
import { Upstream } from './upstream.ts'

/** Relays one client's requests to one leader, and the leader's frames back to the client. */
export class LeaderRelay {
  readonly leader: RemoteLeader
  readonly #client: RemotingConnection
  readonly #requests: RequestTable
  readonly #onChange: () => void
  #upstream: Upstream | undefined
  /** The unanswered requests by request id (`opaque`), each with whether it is a long poll. */
  readonly #pendingRequests = new Map<number, boolean>()
  #awaitedCount = 0
  #isClosed = false

  /** @param onChange called when the relay has become open or idle */
  constructor(
    leader: RemoteLeader,
    client: RemotingConnection,
    link: PeerLink,
    requests: RequestTable,
    onChange: () => void,
  ) {
    this.#requests = requests
    this.leader = leader
    this.#client = client
    this.#onChange = onChange
    leader.connect(
      { local: client.local, remote: client.remote, ...(client.tls && { tls: client.tls }) },
      (connection) => {
        if (!connection || this.#isClosed) {
          connection?.destroy()
          this.close()
          return
        }
        const onClosed = (): void => this.close()
        this.#upstream = new Upstream({ ...link, connection, onClosed }, client, (header, frame) =>
          this.#received(header, frame),
        )
        // Send the client's reported source address again, because each leader verifies the proof of that address itself.
        if (client.origin) {
          const request = { ...originRequest(client.origin), opaque: 0, flag: ONEWAY_FLAG }
          this.#upstream.send(encodeCommand(request, client.serializeType))
        }
        onChange()
      },
    )
  }

  get isOpen(): boolean {
    return this.#upstream !== undefined && !this.#isClosed
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether all requests other than long polls have their responses. */
  get isIdle(): boolean {
    return this.#awaitedCount === 0
  }

  /** Forwards a client's frame to the leader. The relay must be open. */
  send({ code, isOneway, isResponse, opaque }: HeaderScan, frame: Buffer): void {
    this.#upstream?.send(frame)
    if (isResponse || isOneway || this.#pendingRequests.has(opaque)) return
    const isPoll = this.#requests.declarationOf(code)?.isLongPoll === true
    this.#pendingRequests.set(opaque, isPoll)
    if (isPoll) return
    this.#awaitedCount++
    this.#client.onWaitStart()
  }

  /** Closes the relay, and answers all pending requests with an error. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#upstream?.destroy()
    for (const [opaque, isPoll] of [...this.#pendingRequests]) {
      const response = isPoll
        ? { code: ResponseCode.SYSTEM_BUSY, remark: 'the leader has changed. Try again' }
        : { code: ResponseCode.SYSTEM_ERROR, remark: LEADER_LOST }
      this.#client.respond(opaque, response)
      this.#ended(opaque)
    }
  }

  #received(header: HeaderScan, frame: Buffer): void {
    const client = this.#client
    if (this.#isClosed || client.isClosed) return
    client.output.append(frame)
    client.markDirty()
    if (header.isResponse) this.#ended(header.opaque)
  }

  #ended(opaque: number): void {
    const isPoll = this.#pendingRequests.get(opaque)
    this.#pendingRequests.delete(opaque)
    if (isPoll !== false) return
    this.#awaitedCount--
    this.#client.onWaitEnd()
    if (this.#awaitedCount === 0) this.#onChange()
  }
}
