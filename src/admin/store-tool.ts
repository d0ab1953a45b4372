import type { MessageExt } from '../protocol/message/message-codec.ts'
import type { Report } from './doctor/report.ts'

/** Result of a check of a store. Times are in milliseconds since 1970. */
export interface StoreReport {
  readonly logFileBytes: number
  readonly records: number
  /** The extra messages in batch records, each of which `records` counts as only one. */
  readonly batchedMessages: number
  /** Statistics of the store's segments. `messages` counts the messages that are no longer in the log. */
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
  /** Why part of the log appears to be in folders that were not checked. Undefined if the log is complete. */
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

/** A complete message that was truncated from the log at startup or by a rebuild, and saved. */
export interface SetAsideMessage {
  readonly message: MessageExt
  /** Whether a Kafka record counts as committed without a commit marker, as segments drop those markers. */
  readonly isCommitted?: boolean
  /** Records that this message, and all before it in the same file, have been restored. */
  markRestored(): void
}

/** Result of a rebuild. */
export interface RebuildReport {
  /** The number of messages in the log. */
  readonly records: number
  /** The number of damaged log ranges that were saved in the store's folder `ternmq/cut`. */
  readonly setAside: number
  /** The delay levels whose delay could not be determined, so that the default was assumed. Absent if none. */
  readonly assumedLevels?: readonly number[]
}

/** A store that RocketMQ has written with DLedger, and the new folder for its copy. */
export interface DledgerConversion extends StoreLocation {
  /** The broker's storePathDLedgerCommitLog setting. Undefined if the log is in `dir`. */
  readonly dledgerLog: string | undefined
  readonly target: string
  /** The broker's messageDelayLevel setting. */
  readonly delayLevels?: string | undefined
}

/** The result of converting a DLedger store to a single-broker store. */
export interface ConversionReport extends RebuildReport {
  /** Offset of an incomplete entry at the end of the old log. Undefined if there is none. */
  readonly tornAt: number | undefined
}

/** The folders of a broker's store. */
export interface StoreLocation {
  readonly dir: string
  /** The broker's storePathCommitLog setting: comma-separated folders. Undefined if the log is in `dir`. */
  readonly log?: string | undefined
}

/**
 * Access to the store of a stopped broker, of TernMQ or RocketMQ. `server` implements it, as
 * `admin` may not import the store. All methods throw MqError storeLocked while a process uses the
 * folder, and storeUnreadable if it is not a store.
 */
export interface StoreTool {
  /**
   * Locks the store folder, also against brokers in containers or on other machines. If that takes long, `notify` gets
   * the reason.
   * @returns a function that releases the lock
   */
  take(place: StoreLocation, notify: (text: string) => void): Promise<() => void>
  /** Checks the store without changes. */
  check(dir: string): StoreReport
  /**
   * Reads messages in log order from a log offset, until `visit` returns false.
   * @param onRemote gets the topics that have messages only in tiered storage
   */
  dump(
    dir: string,
    from: number,
    visit: (message: MessageExt) => boolean,
    onRemote?: (topics: ReadonlySet<string>) => void,
  ): void
  /** Lists the messages that were cut from the log or its segments and saved. The store may be in use. */
  setAside(dir: string): Iterable<SetAsideMessage>
  /** Returns the folder in which `ternmq broker rebuild` has saved the old segments. Undefined if there is none. */
  savedSegmentsDir(dir: string): string | undefined
  /**
   * Deletes consume queues and key index, and builds them again from the log. All complete messages
   * stay.
   * @param delayLevels messageDelayLevel of the broker. Default: the delays that the old queues show
   * @throws MqError notSupported for the store of a member of a Raft group
   */
  rebuild(dir: string, delayLevels?: string): Promise<RebuildReport>
  /** Copies a DLedger store to a new single-broker store. Locks both folders itself. */
  convert(conversion: DledgerConversion, notify: (text: string) => void): Promise<ConversionReport>
  /**
   * Adds the accounts from the files in a folder to a plain_acl.yml. The broker may be running.
   * @returns the access keys of the added accounts
   */
  copyAccounts(dir: string, path: string): Promise<string[]>
  /** Writes a self-signed certificate for loopback and these hosts. Replaces no file. */
  createCertificate(dir: string, hosts: readonly string[]): Promise<TrialCertificate>
  /** Reports what TernMQ would do if started on a RocketMQ settings file and its store. Changes and locks nothing. */
  previewStart(file: string, report: Report, notify: (text: string) => void): Promise<void>
}

/** The file paths and details of a newly created self-signed certificate. */
export interface TrialCertificate {
  readonly certificate: string
  readonly key: string
  /** The path of the certificate copy that clients should trust. */
  readonly trusted: string
  readonly names: readonly string[]
  readonly untilMs: number
}
