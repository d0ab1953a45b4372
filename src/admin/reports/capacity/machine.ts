import type { MachineFacts } from '../../../base/machine-facts.ts'
import type { Client } from '../../../client/index.ts'

export interface DiskSpeed {
  /** Of one large file, until the disk has confirmed it. */
  readonly writeBytesPerS: number
  /** Appends of 4 KiB that the disk confirms one after the other. */
  readonly syncsPerS: number
}

export interface TrialShape {
  /** 1: a single broker. 2: a master that waits for its slave. More: a Raft group. */
  readonly replicas: number
  readonly flushDiskType: 'ASYNC_FLUSH' | 'SYNC_FLUSH'
}

/** What the process of a master or leader has used since its start. */
export interface Usage {
  readonly cpuUs: number
  readonly residentBytes: number
}

/** Brokers on loopback, with stores of their own. */
export interface TrialBrokers {
  /** Returns a client with its own connections. `stop` closes it. */
  connect(): Promise<Client>
  /** @throws MqError if a process has ended, or another member has become the leader */
  usage(): Promise<Usage>
  /** Ends the processes, and deletes their stores. */
  stop(): Promise<void>
}

/** The machine on which a command runs. `server` implements it. Nothing stays in the folder of a measurement. */
export interface Machine {
  /** @throws MqError notFound if `dir` is not a folder */
  facts(dir: string): Promise<MachineFacts>
  /** Writes for about `ms`, but at most `bytesMax`. */
  measureDisk(dir: string, limits: { readonly ms: number; readonly bytesMax: number }): Promise<DiskSpeed>
  /** Bytes per second through one TCP connection on loopback. */
  measureLoopback(ms: number): Promise<number>
  /** Returns when the brokers accept messages. */
  startBrokers(dir: string, shape: TrialShape): Promise<TrialBrokers>
  /** Bytes that no disk can compress. */
  randomBytes(count: number): Buffer
}
