import type { Connection, Endpoint } from './host.ts'

/** The client of a connection, as seen by request handlers. */
export interface Peer {
  /** Unique among all connections accepted by the process, across protocols. */
  readonly id: number
  /** `ip:port` of the client. */
  readonly address: string
  /** The address that it has connected to. Undefined if the gateway does not know it. */
  readonly local?: Endpoint
  /** Whether the client runs on this machine. Undefined if the gateway does not know it. */
  readonly isLocal?: boolean
  /** Whether another member of a Raft group passes the requests on. Default: false. */
  readonly isRelayed?: boolean
  /** Set if the client is a tool that has sent its origin. */
  readonly origin?: StatedOrigin | undefined
  /** For a request that takes several turns: later requests of the client wait until the work has ended. */
  exclusive?<T>(work: Promise<T>): Promise<T>
  /** Returns the connection for another protocol, which gets all bytes after the present request. */
  release?(): Connection
}

/** The origin that a tool has sent. It is not verified yet. */
export interface StatedOrigin {
  /** Name of the tool. */
  readonly via: string
  /** IP address of the user for whom it acts. */
  readonly address?: string | undefined
  readonly proof?: string | undefined
}

/** A client whose requests may wait for a message or for the disk. */
export interface WaitingPeer extends Peer {
  readonly isClosed: boolean
  /** Called when a request is accepted that will be answered later. */
  began(): void
  /** Called when such a request has been answered. */
  ended(): void
  /** Counts memory that a waiting request keeps, or with a negative number, its end. */
  countKept?(bytes: number): void
  /** Omitted if responses never wait. */
  readonly room?: ResponseRoom | undefined
}

/** Decides when a response with messages is created, so that it takes no memory while it cannot be sent. */
export interface ResponseRoom {
  /** False if any response may be created now. That is the usual case. */
  readonly isTight: boolean
  /**
   * @param bytes size of the first message, if it is known
   * @returns whether the response must wait. `retry` is then called later, unless the connection closes
   */
  defers(bytes: number, retry: () => void): boolean
}

/** Shorter texts of waiting requests are not counted. The number of these requests is limited. */
const COUNTED_LENGTH_MIN = 1024

/** A filter takes about this much memory for each character of its expression. */
const BYTES_PER_CHARACTER = 4

/** Returns the memory that counts for a waiting request whose texts have this length. Usually 0. */
export function keptBytesOf(textLength: number): number {
  return textLength < COUNTED_LENGTH_MIN ? 0 : BYTES_PER_CHARACTER * textLength
}

/**
 * Counts the memory of a request that begins to wait.
 * @returns the function that ends this
 */
export function keep(peer: WaitingPeer, bytes: number): () => void {
  peer.countKept?.(bytes)
  return () => peer.countKept?.(-bytes)
}

/** Returns the address to show in messages: that of the user for whom a tool acts, or else the client's. */
export function shownAddressOf({ address, origin }: Peer): string {
  return origin?.address ?? address
}

/** Returns IP address and port of a peer. `address` has an IPv6 address without brackets. */
export function remoteOf({ address }: Peer): { readonly ip: string; readonly port: number } {
  const colon = address.lastIndexOf(':')
  return { ip: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
}
