import type { Bucket } from '../../../base/bucket.ts'

/** The tiered storage of a broker, for operators. */
export interface Tiering {
  status(): TierStatus
  /** Tests the bucket now. Only its owner also writes, unless `isReadOnly`. @returns the problem, if any */
  probe(isReadOnly?: boolean): Promise<string | undefined>
}

export interface TierStatus {
  /** The bucket URL, including the folder for this broker name. */
  readonly url: string
  /** This broker's relation to the bucket. `waiting`: a master or leader that does not own the bucket. */
  readonly role: 'owner' | 'waiting' | 'replica'
  /** Why the last attempt to use the bucket has failed, if it has. */
  readonly problem: string | undefined
  /** Bytes of the log that a replacement broker restored from the bucket would lack. 0 at a replica. */
  readonly lagBytes: number
  /** Time since the bucket was last known to have everything. 0 at a replica. */
  readonly lagMs: number
  /** Time between two uploads to the bucket. */
  readonly intervalMs: number
  /** Size of the segments that the bucket has as history. */
  readonly historyBytes: number
  /** Size of the bucket's copy of the local log. */
  readonly archiveBytes: number
  /** The bucket objects that reads have found damaged or missing. */
  readonly faults: readonly string[]
  readonly requests: Bucket['requests']
}
