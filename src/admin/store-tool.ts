import type { MessageExt } from '../protocol/message/message-codec.ts'
import type { Report } from './doctor/report.ts'

/** Result of a check of a store. Times are in milliseconds since 1970. */
export interface StoreReport {
  readonly logFileBytes: number
  readonly records: number
  /** Messages of batches after their first one, which `records` does not count. */
  readonly batchedMessages: number
  /** The segments. `messages` are those that the log no longer has. */
  readonly sorted: {
    readonly files: number
    readonly hasRemote: boolean
    readonly messages: number
    readonly problems: readonly string[]
  }
  readonly minOffset: number
  readonly end: number
  readonly isDamaged: boolean
  readonly reason: string
  readonly messagesBehind: number
  readonly gaps: readonly {
    readonly from: number
    readonly end: number
    readonly reason: string
    readonly isSetAside: boolean
  }[]
  readonly deletedMessages: number
  readonly wasKilled: boolean
  /** Why a part of the log must be in other folders. Undefined if nothing is missing. */
  readonly missing: string | undefined
  /** Errors of queues whose files cannot be read. */
  readonly unreadable: readonly string[]
  readonly firstStoredMs: number
  readonly lastStoredMs: number
  readonly queues: readonly {
    readonly topic: string
    readonly queueId: number
    readonly messages: number
    readonly minOffset: number
    readonly maxOffset: number
    readonly holes: number
    readonly wrongEntries: number
  }[]
}

/** A complete message that a start or a rebuild has cut off the log. */
export interface SetAsideMessage {
  readonly message: MessageExt
  /** Whether it counts as committed without a marker: segments drop the markers of ended transactions. */
  readonly isCommitted?: boolean
  /** Marks this message, and all before it in the same file, as restored. */
  restored(): void
}

/** Result of a rebuild. */
export interface RebuildReport {
  /** Messages in the log. */
  readonly records: number
  /** Damaged places of the log that were copied to `ternmq/cut`. */
  readonly setAside: number
  /** Delay levels with messages whose delay was not known, and is the default now. Absent if there are none. */
  readonly assumedLevels?: readonly number[]
}

/** A store that RocketMQ has written with DLedger, and the new folder for its copy. */
export interface Conversion extends StoreLocation {
  /** storePathDLedgerCommitLog of the broker. Undefined if the log is in `dir`. */
  readonly dledgerLog: string | undefined
  readonly target: string
  /** messageDelayLevel of the broker. */
  readonly delayLevels?: string | undefined
}

/** Result of a conversion. */
export interface ConversionReport extends RebuildReport {
  /** Offset of an incomplete entry at the end of the old log. Undefined if there is none. */
  readonly tornAt: number | undefined
}

/** Place of a store. */
export interface StoreLocation {
  readonly dir: string
  /**
   * storePathCommitLog of the broker: folders joined by commas. Undefined if the log is in `dir`.
   */
  readonly log?: string | undefined
}

/**
 * Access to the store of a stopped broker, of TernMQ or RocketMQ. `server` implements it, as
 * `admin` may not import the store. All methods throw MqError storeLocked while a process uses the
 * folder, and storeUnreadable if it is not a store.
 */
export interface StoreTool {
  /**
   * Locks the folder, also for brokers that this system cannot see (in containers, on other
   * machines). `notify` gets the reason if that takes long.
   * @returns a function that releases the lock
   */
  take(place: StoreLocation, notify: (text: string) => void): Promise<() => void>
  /** Checks the store without changes. */
  check(dir: string): StoreReport
  /**
   * Reads messages in the order of the log, starting at an offset of it, until `visit` returns
   * false.
   * @param onRemote gets the topics with messages that only the bucket has
   */
  dump(
    dir: string,
    from: number,
    visit: (message: MessageExt) => boolean,
    onRemote?: (topics: ReadonlySet<string>) => void,
  ): void
  /** Messages in `ternmq/cut`, or in the folder of `segmentsAside`. The store may be in use. */
  setAside(dir: string): Iterable<SetAsideMessage>
  /** The folder with the segments that `ternmq broker rebuild` has kept; undefined without them. */
  segmentsAside(dir: string): string | undefined
  /**
   * Deletes consume queues and key index, and builds them again from the log. All complete messages
   * stay.
   * @param delayLevels messageDelayLevel of the broker. Default: the delays that the old queues show
   * @throws MqError notSupported for the store of a member of a Raft group
   */
  rebuild(dir: string, delayLevels?: string): Promise<RebuildReport>
  /** Copies a DLedger store to a new one of a single broker. Takes both locks itself. */
  convert(conversion: Conversion, notify: (text: string) => void): Promise<ConversionReport>
  /**
   * Adds the accounts of the files in a folder to a plain_acl.yml. The broker may be running.
   * @returns the access keys of those that it did not have
   */
  copyAccounts(dir: string, path: string): Promise<string[]>
  /** Writes a self-signed certificate for loopback and these hosts. Replaces no file. */
  createCertificate(dir: string, hosts: readonly string[]): Promise<TrialCertificate>
  /** Reports what a start would do with a RocketMQ settings file and its store. Changes and locks nothing. */
  examine(file: string, report: Report, notify: (text: string) => void): Promise<void>
}

/** The paths of a new certificate's files, and what it states. */
export interface TrialCertificate {
  readonly certificate: string
  readonly key: string
  /** The copy for clients. */
  readonly trusted: string
  readonly names: readonly string[]
  readonly untilMs: number
}
