import type { Connection, Endpoint, TlsFacts } from './host.ts'

/** The client of a connection, as seen by request handlers. */
export interface Peer {
  /** Unique among all connections accepted by the process, across protocols. */
  readonly id: number
  /** `ip:port` of the client. */
  readonly address: string
  /** The address that the client has connected to. Undefined if the gateway does not know it. */
  readonly local?: Endpoint
  /** Whether the client runs on this machine. Undefined if the gateway does not know it. */
  readonly isLocal?: boolean
  /** Whether another member of a Raft group passes the requests on. Default: false. */
  readonly isRelayed?: boolean
  /** Set if the client has connected with TLS. */
  readonly tls?: TlsFacts | undefined
  /** Set if the client is an admin tool that has sent its name and its user's address. */
  readonly origin?: StatedOrigin | undefined
  /** For a request that takes several turns: later requests of the client wait until the work has ended. */
  exclusive?<T>(work: Promise<T>): Promise<T>
  /** Hands the connection over to another protocol, which gets all bytes after the current request. */
  release?(): Connection
}

/** What an admin tool claims about itself and its user, for the audit log. It is not verified yet. */
export interface StatedOrigin {
  /** Name of the admin tool that has sent the request. */
  readonly via: string
  /** IP address of the user for whom the tool acts. */
  readonly address?: string | undefined
  readonly proof?: string | undefined
}

/** A client whose requests may wait for a message or for the disk. */
export interface WaitingPeer extends Peer {
  readonly isClosed: boolean
  /** Called when a request is accepted that will be answered later. */
  onWaitStart(): void
  /** Called when a request that had to wait has been answered. */
  onWaitEnd(): void
  /** Counts memory that a waiting request retains. Negative bytes release it. */
  countRetained?(bytes: number): void
  /** Memory backpressure for responses. Omitted if responses never wait. */
  readonly room?: ResponseBackpressure | undefined
}

/** Decides when a response with messages is created, so that it takes no memory while it cannot be sent. */
export interface ResponseBackpressure {
  /** Whether responses may have to wait for memory. Usually false: any response may be created now. */
  readonly isTight: boolean
  /**
   * @param bytes size of the first message, if it is known
   * @returns whether the response must wait. `retry` is then called later, unless the connection closes
   */
  defers(bytes: number, retry: () => void): boolean
}

/** A waiting request's strings count as used memory from this length. Shorter ones are bounded by the request limit. */
const COUNTED_LENGTH_MIN = 1024

/** A filter takes about this much memory for each character of its expression. */
const BYTES_PER_CHARACTER = 4

/** Returns the memory that counts for a waiting request whose texts have this length. Usually 0. */
export function retainedBytesOf(textLength: number): number {
  return textLength < COUNTED_LENGTH_MIN ? 0 : BYTES_PER_CHARACTER * textLength
}

/**
 * Counts the memory of a request that begins to wait.
 * @returns the function that releases it
 */
export function retainWhileWaiting(peer: WaitingPeer, bytes: number): () => void {
  peer.countRetained?.(bytes)
  return () => peer.countRetained?.(-bytes)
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
