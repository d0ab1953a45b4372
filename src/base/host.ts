import type { X509Certificate } from 'node:crypto'
import type { OpenBucket } from './bucket.ts'
import type { Buffers } from './buffers.ts'
import type { FileRepairs } from './file-repairs.ts'
import type { Release } from './release.ts'

/**
 * Access to clock, disk, network and randomness for all layers below `server`. `base/host/`
 * implements it with the real ones, and with virtual, in-memory and faulty ones. With these a whole
 * cluster runs in one process, repeatable from a seed.
 */
export interface Host {
  readonly clock: Clock
  /**
   * Separate clock for Raft ticks, so that a test can advance `clock` by hours without causing Raft traffic for each
   * tick. Default: `clock`.
   */
  readonly tickClock?: Clock
  readonly random: Random
  readonly disk: Disk
  readonly net: Net
  /** Returns the IP addresses of a host name. Omitted if the network has no names. */
  readonly lookup?: (name: string) => Promise<readonly string[]>
  /** Creates object store clients. Default: real buckets, whose code is loaded on demand. */
  readonly openBucket?: OpenBucket
  readonly log: Logger
  /** Repair counters for metrics. Omitted outside of a server, where nothing reports them. */
  readonly fileRepairs?: FileRepairs
  /** Memory of the machine. RocketMQ's "40 % of memory" rules are based on it. */
  readonly memoryBytes: number
  /** The part of `memoryBytes` that the broker's process may use. Default: all. */
  readonly processBytes?: number
  /** The limit of open files that restricts the connections of `net`. Default: that of the process. */
  readonly socketFilesMax?: number
  /** Lets a test run this program as another release. Default: `RELEASE`. */
  readonly release?: Release | undefined
  /** Size of the JavaScript heap at which the process fails. Omitted if there is no limit. */
  readonly heapBytesMax?: number
  /**
   * Creates a source of large buffers of exactly the wanted size, whose memory returns to the system
   * after use. Default: `NEW_BUFFERS`.
   */
  readonly largeBuffers?: () => Buffers
  /** Requests a garbage collection after much memory was dropped, because an idle process runs none. */
  readonly trimMemory?: (droppedBytes?: number) => void
  /**
   * Identifies the current boot of the machine. Files written since that boot are complete, even if
   * the process that wrote them was killed. Omitted if the system does not provide it.
   */
  readonly bootId?: string | undefined
  /** Returns the machine's name and its boot time: the wall clock minus the uptime. Used by `bootMarkOf`. */
  readonly bootTime?: () => { readonly machine: string; readonly atMs: number }
}

/** The wall clock may jump; the monotonic clock never does. */
export interface Clock {
  /** Milliseconds since 1970, an integer. */
  nowMs(): number
  /** Milliseconds since an arbitrary start, with fractions. Never decreases. */
  monoMs(): number
  /**
   * How long the machine has been suspended since an arbitrary start, accurate to a second. The
   * wall clock advances during that time, the monotonic clock does not. Only the difference of two
   * readings is meaningful. Omitted by clocks that cannot measure it.
   */
  sleptMs?(): number
  /** Runs `callback` once, after `delayMs` (>= 0) of monotonic time. */
  after(delayMs: number, callback: () => void): Timer
  /**
   * Runs `callback` once, after all input that has arrived so far is handled: the batch boundary of
   * design rule 3. Callbacks registered by end-of-turn callbacks belong to the next turn.
   */
  endOfTurn(callback: () => void): void
  /** Converts a wall-clock time to the time zone of this machine. */
  localTime(epochMs: number): LocalTime
}

/** Month and day start at 1. */
export interface LocalTime {
  readonly year: number
  readonly month: number
  readonly day: number
  readonly hour: number
  readonly minute: number
  readonly second: number
  readonly millisecond: number
}

export interface Timer {
  /** Does nothing if the timer has already fired or was cancelled. */
  cancel(): void
}

/**
 * Random numbers. A fork is an independent stream that depends only on its label, so a new user of
 * random numbers does not change those of the others.
 */
export interface Random {
  /** An integer from 0 to 2^32 - 1. */
  u32(): number
  bytes(count: number): Buffer
  fork(label: string): Random
}

/**
 * `read`: read only. `write`: read and write an existing file. `create`: the same, but a missing
 * file is created with 0 bytes.
 */
export type OpenMode = 'read' | 'write' | 'create'

export interface FileStat {
  readonly sizeBytes: number
  /** Time of the last change of the content, wall clock. */
  readonly modifiedMs: number
  readonly isDirectory: boolean
  /** Identity of a folder, which differs from that of its copies. Omitted by disks that cannot provide it. */
  readonly id?: string
}

export interface DiskSpace {
  /** Used space plus `freeBytes`. Excludes the space reserved for root. */
  readonly totalBytes: number
  /** Space available to a process without root privileges. */
  readonly freeBytes: number
}

/** Unit in which a device reads and loses data, and in which the kernel caches files. */
export const PAGE_BYTES = 4096

/**
 * Files and directories. Paths are joined with `/`. Every call may throw an error with an errno
 * name as `code` (`errnoOf`). Synchronous calls are for fast operations (page cache, file names),
 * promises for those that may wait for the device.
 */
export interface Disk {
  /** @throws ENOENT in modes `read` and `write` if the file is missing */
  openSync(path: string, mode: OpenMode): File
  /** Creates the directory and its parents. No error if it exists. */
  mkdirSync(path: string): void
  /**
   * Names in the directory, sorted by code unit. Empty if the directory does not exist. Without
   * `lost+found`, which a file system has wherever it is mounted.
   */
  listSync(path: string): string[]
  list(path: string): Promise<string[]>
  statSync(path: string): FileStat | undefined
  /** Sets a file's modification time. Optional, because a running broker never needs it. */
  setModifiedSync?(path: string, modifiedMs: number): void
  /**
   * Offset after the last non-zero byte of a file at or after `position`; `position` if only zeros
   * follow. Fast for sparse regions.
   * @param isCached reads the page cache, which after a failed datasync has more than the device.
   *   Takes as long as reading the file. Default: the data on the device and the data still to be
   *   written to it.
   */
  dataEndSync(path: string, position: number, isCached?: boolean): number
  /**
   * Whether the bytes that reads return between two offsets are on the device, or will be after the
   * next datasync. After a failed datasync they may never be, and later ones do not report that.
   * True if this cannot be determined; omitted by disks that never can.
   */
  isOnDeviceSync?(path: string, from: number, end: number): boolean
  /** The path with symbolic links resolved, as far as it exists. Omitted by disks without links. */
  realPathSync?(path: string): string
  /** The mount point of the file system, or bind mount, that contains this path. Omitted by disks without mounts. */
  mountOfSync?(path: string): string
  /**
   * Whether the device has lost the page (`PAGE_BYTES`) of a file at `position`: it can read other
   * pages, but repeatedly fails to read this one. False if it can read nothing, for example during
   * a short outage, and if this cannot be determined. Takes as long as the device retries, possibly
   * seconds.
   * @param others files whose first page is read to test the device if this file is too short for
   *   that
   */
  isLostSync?(path: string, position: number, others: readonly string[]): boolean
  /** Like `isLostSync`, without blocking the event loop. */
  isLost?(path: string, position: number, others: readonly string[]): Promise<boolean>
  /** Replaces `to` if it exists. Durable after `syncDirSync` of the directories involved. */
  renameSync(from: string, to: string): void
  unlinkSync(path: string): void
  /** Like `unlinkSync`, without blocking the event loop: deleting a large file may take long. */
  unlink(path: string): Promise<void>
  /** Whether file names cannot contain `|`, as on Windows. Default: false. */
  readonly refusesPipes?: boolean
  /** Removes an empty directory. */
  rmdirSync(path: string): void
  /** Makes files created, renamed and deleted in this directory durable. */
  syncDirSync(path: string): void
  /**
   * Like `syncDirSync`, without blocking the event loop: it can take more than 100 ms on a busy disk.
   * @param isUrgent as for `File.datasync`
   */
  syncDir(path: string, isUrgent?: boolean): Promise<void>
  space(path: string): DiskSpace
  /**
   * Amount of data read from the device for this thread so far, in a unit of the system. Shows
   * whether a slow read waited for the device or only for a CPU core. Undefined if the system does
   * not provide it.
   */
  deviceReads(): number | undefined
  /**
   * Locks the file for this process until `release` or until the process ends. Does not detect
   * owners in other containers or on other machines: see `lock`.
   * @throws MqError storeLocked, with the owner in its message
   */
  lockSync(path: string): DiskLock
  /**
   * Like `lockSync`, but also detects owners in other containers and on other machines. If the
   * owner's process is not visible, its lock file is watched for some seconds; `log` gets the
   * reason for the delay. Omitted by disks that belong to one process.
   * @param logs commit log folders of the store that the file locks. RocketMQ may have them open
   *   without this lock.
   * @throws MqError storeLocked; LogLockedError if only a commit log folder is in use
   */
  lock?(path: string, log: Logger, logs?: readonly LogFolder[]): Promise<DiskLock>
  /**
   * Searches for an owner as `lock` does, but takes no lock and writes nothing.
   * @throws as `lock`
   */
  checkUnlocked?(path: string, log: Logger, logs?: readonly LogFolder[]): Promise<void>
}

/** A folder with commit log files. */
export interface LogFolder {
  readonly dir: string
  /** Whether other stores may use this log folder too: it is outside the store directory, or a mount inside it. */
  readonly isApart: boolean
}

export interface DiskLock {
  release(): void
  /**
   * Verifies that this process still owns the lock. Another process may have taken it while this
   * one was suspended. Costs a comparison, and a read of the lock file after a long pause. Omitted
   * if no other process can take the lock.
   * @param isDone whether data has been written and is about to be acknowledged. Default: false,
   *   data is about to be written.
   * @throws MqError notWritable once the lock is lost
   */
  check?(isDone?: boolean): void
  /** Called once when the lock is lost. */
  onLost?: ((reason: string) => void) | undefined
}

/** An open file. Positions and sizes are in bytes. Writing beyond the end grows the file; the gap reads as zeros. */
export interface File {
  /**
   * Writes the buffers consecutively, starting at `position`.
   * @returns bytes written; fewer than given if the disk is full. Throws if nothing could be
   *   written.
   */
  writeSync(buffers: readonly Buffer[], position: number): number
  /** Like `writeSync`, without blocking the event loop. The buffers must not change until it completes. */
  write(buffers: readonly Buffer[], position: number): Promise<number>
  /**
   * Fills `target` with the bytes from `position` on.
   * @returns bytes read; fewer than requested only at the end of the file
   */
  readSync(target: Buffer, position: number): number
  read(target: Buffer, position: number): Promise<number>
  /**
   * Reads the page that begins at `position` from the device. The page cache can hold many pages as
   * one, and then fails for all of them if the device has lost one.
   * @returns undefined if the page cannot be read in this way
   */
  readPageSync?(position: number): Buffer | undefined
  readPage?(position: number): Promise<Buffer | undefined>
  /**
   * Makes all bytes written so far durable. After a failure, do not retry with this handle: it is unknown which bytes
   * are durable.
   * @param isUrgent whether messages wait for the sync. Other syncs are queued, to leave threads for reads
   */
  datasync(isUrgent?: boolean): Promise<void>
  datasyncSync(): void
  /** Truncates or extends the file to this size. The extension is sparse and reads as zeros. */
  truncateSync(sizeBytes: number): void
  sizeSync(): number
  closeSync(): void
}

export interface Endpoint {
  /** IP address or host name. */
  readonly host: string
  readonly port: number
}

/** Certificate, key and trusted authorities of one end of a TLS connection, all as PEM text. */
export interface TlsCredentials {
  /** Own certificate, followed by the intermediate certificates. */
  readonly certificate?: string | undefined
  readonly privateKey?: string | undefined
  /** Decrypts the private key. */
  readonly passphrase?: string | undefined
  /** Certificates of the authorities that are trusted to sign the peer's certificate. Default: those of Node.js. */
  readonly trusted?: string | undefined
  /** Checks for revoked certificates. Default: no certificate is revoked. */
  readonly revocations?: Revocations | undefined
}

/** The revocation lists of the trusted authorities. They change while connections are open. */
export interface Revocations {
  /** Whether the check needs the certificate chain that a client sends, which a resumed TLS session lacks. */
  readonly needsSentChain: boolean
  /**
   * Calls `refuse` at once if a peer's verified certificate is not accepted, or later when it is revoked.
   * @param certificates the peer's own, and the others that it has sent
   * @returns a function to call when the connection has closed
   */
  watch(
    certificates: readonly [X509Certificate, ...X509Certificate[]],
    peer: 'client' | 'server',
    refuse: (reason: string) => void,
  ): () => void
}

/** TLS for accepted connections, on the same port as plain connections (docs/protocol/remoting.md#tls). */
export interface ServerTls {
  /** `permissive` serves plain connections too. `enforcing` closes them, unless this `Net` opened them itself. */
  readonly mode: 'permissive' | 'enforcing'
  /** Name of the setting that has turned on the mode `enforcing`, for log messages. Default: tlsServerMode. */
  readonly enforcedBy?: string
  /** Whether clients may or must send a certificate. A certificate that is sent is always verified. */
  readonly clientAuth: 'none' | 'optional' | 'require'
  /** The server's certificate and key. Read for every new connection, so a replacement needs no restart. */
  readonly credentials: TlsCredentials
  /**
   * Whether `credentials` is read only at the first handshake. If that throws, the connection is closed and the reason
   * is logged. Default: it is checked at once.
   */
  readonly isOnDemand?: boolean
  /** Protocols that are offered by ALPN. A client that names none is served too. Default: none. */
  readonly protocols?: readonly string[]
  /** Local processes that may connect without TLS even in `enforcing` mode. */
  readonly siblings?: Siblings | undefined
}

/** TLS for outgoing connections. */
export interface ClientTls {
  /** Whether the server's certificate must be signed by a trusted authority and match the host name. */
  readonly verifiesServer: boolean
  /** Name that the certificate must match. Default: the host that was connected to. */
  readonly serverName?: string | undefined
  /**
   * This process's own server certificate, as PEM text. A local server that presents it skips the host name check,
   * because certificates contain only the address for other machines.
   */
  readonly ownCertificate?: string | undefined
  /** The client's certificate, key and trusted authorities. Read for every new connection. */
  readonly credentials: TlsCredentials
}

/** The processes that one command has started on this machine. They need no TLS among each other. */
export interface Siblings {
  /** Shared secret with which the sibling processes authenticate plain connections. */
  readonly secret: string
  /** The ports on which the other sibling processes listen. */
  readonly ports: readonly number[]
}

/** TLS and proxy settings of a `Net`. A direction without TLS settings uses plain connections. */
export interface NetSecurity {
  /** Whether the address is a trusted load balancer, which may use the PROXY protocol on client ports. */
  readonly isProxy?: ((host: string) => boolean) | undefined
  readonly server?: ServerTls | undefined
  readonly client?: ClientTls | undefined
  /** Sibling processes, which get an authentication token instead of a TLS handshake. If omitted, `server.siblings` applies. */
  readonly siblings?: Siblings | undefined
}

export interface Net {
  /**
   * Accepts connections. Port 0 selects a free port.
   * @param use a port for `clients` may be behind a load balancer. Default: it is for other brokers
   * @throws MqError portTaken
   */
  listen(at: Endpoint, onConnection: (connection: Connection) => void, use?: 'clients'): Promise<Listener>
  /**
   * @param signal ends the attempt
   * @throws MqError connectionLost if refused, unreachable or ended, timeout after `timeoutMs`
   */
  connect(to: Endpoint, timeoutMs: number, signal?: AbortSignal): Promise<Connection>
  /**
   * Returns the same network with TLS.
   * @throws MqError badSetting if the credentials cannot be used
   */
  secured(security: NetSecurity): Net
}

export interface Listener {
  /** Address of the listener, with the actual port. */
  readonly endpoint: Endpoint
  /** Stops accepting connections. Open connections stay open. */
  close(): Promise<void>
}

/** Events of a connection. `closed` is called exactly once, after the last `data`. */
export interface ConnectionEvents {
  /** The chunk is valid only during the call, which may overwrite it. Copy the parts that are needed later. */
  data(chunk: Buffer): void
  /** Called after a `write` returned false, when the kernel has taken all written data. */
  drained(): void
  closed(error: Error | undefined): void
}

/** How long an ended connection waits for the peer to close too, so that the peer can read the last data sent. */
export const LINGER_MS = 1000

/** A byte stream between two hosts. A half-closed connection counts as closed. */
export interface Connection {
  /** The peer's address. With the PROXY protocol, the load balancer's client, which is never a loopback address. */
  readonly remote: Endpoint
  /** This end's address. With the PROXY protocol its host is empty: the client connected to another machine. */
  readonly local: Endpoint
  /** Whether the other side has sent a certificate of a trusted authority (TLS). Omitted by networks without TLS. */
  readonly isVerified?: boolean
  /** The peer's TLS identity; undefined if plain. Known once the first data arrives or `whenTlsKnown` calls back. */
  readonly tls?: TlsFacts | undefined
  /** Sets the one callback for when `tls` is known. Not called after a close. Omitted if `tls` is always known. */
  whenTlsKnown?(callback: () => void): void
  /** Whether another member of the Raft group relays this connection for the client `remote`. Default: false. */
  readonly isRelayed?: boolean
  /** Whether this connection is relayed by the leader of another broker group. Default: false. */
  readonly isFromGroup?: boolean
  /** Sets the one callback for when the relaying broker stops. The callback can run repeatedly. */
  onRelayStop?(callback: () => void): void
  /** Bytes accepted by `write` and not yet passed to the kernel. */
  readonly bufferedBytes: number
  /** Sets the event handlers. Nothing is read before this call. */
  start(events: ConnectionEvents): void
  /** @returns true if the kernel has taken all bytes written so far; the buffer may then be reused immediately */
  write(bytes: Buffer): boolean
  /** Stops reading until `resume`. */
  pause(): void
  resume(): void
  /** Sends the data written so far, then closes the connection. */
  end(): void
  /**
   * Closes the connection immediately. Unsent data is lost.
   * @param resets whether the other side gets an error instead of an end, if the network can do that
   */
  destroy(resets?: boolean): void
}

/** The names in the verified certificate of the other side. Empty without one. */
export interface TlsFacts {
  /** The certificate's subject in the form of RFC 4514: `CN=alice,O=Shop`. */
  readonly subject: string
  readonly commonName: string
}

/** The methods of pino's logger that are used. Any logger with these methods can be passed in. */
export interface Logger {
  debug(fields: object, text: string): void
  info(fields: object, text: string): void
  warn(fields: object, text: string): void
  error(fields: object, text: string): void
}
