import type { MachineFacts } from '../../../base/machine-facts.ts'
import type { Client } from '../../../client/index.ts'

export interface DiskSpeed {
  /** The sequential write speed for one large file, including the sync to disk. */
  readonly writeBytesPerS: number
  /** The rate of consecutive 4 KiB appends, each synced to disk. */
  readonly syncsPerS: number
}

export interface TrialShape {
  /** The broker group's size. 1: a single broker. 2: a master with a synchronous slave. More: a Raft group. */
  readonly replicas: number
  readonly flushDiskType: 'ASYNC_FLUSH' | 'SYNC_FLUSH'
}

/** The resources that a master's or leader's process has used since it started. */
export interface Usage {
  readonly cpuUs: number
  readonly residentBytes: number
}

/** Temporary brokers for a capacity benchmark, on loopback and with their own stores. */
export interface TrialBrokers {
  /** Returns a new client with its own connections. Stopping the brokers closes it. */
  connect(): Promise<Client>
  /** @throws MqError if a process has ended, or another member has become the leader */
  usage(): Promise<Usage>
  /** Ends the processes, and deletes their stores. */
  stop(): Promise<void>
}

/** Benchmarks the machine that the command runs on; implemented in `server`. Leaves no files behind. */
export interface Machine {
  /** @throws MqError notFound if `dir` is not a folder */
  facts(dir: string): Promise<MachineFacts>
  /** Measures disk speed by writing for about `ms`, but at most `bytesMax`. */
  measureDisk(dir: string, limits: { readonly ms: number; readonly bytesMax: number }): Promise<DiskSpeed>
  /** Bytes per second through one TCP connection on loopback. */
  measureLoopback(ms: number): Promise<number>
  /** Starts temporary brokers, and resolves when they accept messages. */
  startBrokers(dir: string, shape: TrialShape): Promise<TrialBrokers>
  /** Returns random bytes, which no disk can compress. */
  randomBytes(count: number): Buffer
}
