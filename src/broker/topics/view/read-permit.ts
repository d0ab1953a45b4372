import type { MqError } from '../../../base/errors.ts'

/** `consume`: a pull, pop or fetch. `lookUp`: a read by key or id. */
export type ReadUse = 'consume' | 'lookUp'

/** A reader's rights to messages that the broker has copied from other topics, such as retries and dead letters. */
export interface CopyRights {
  /** Whether the reader has an explicit Deny rule for any topic. */
  readonly hasDeny: boolean
  /** Whether a Deny rule covers this topic, so that the same read of it would be refused. */
  isDenied(topic: string): boolean
  /** Whether the reader may read the retries of this consumer group. */
  hasGroup(group: string): boolean
}

/** The rights and the quota of a reader. Rights can change while a request waits, so the broker asks before each read. */
export interface ReadPermit {
  /** Returns why the client may not consume; undefined if it may. */
  consumeRefusal(consumed: { readonly topic: string; readonly group: string }): MqError | undefined
  /** Returns the client's rights to copied messages; undefined if it may read everything. */
  copyRights(use: ReadUse): CopyRights | undefined
  /** Charges a read to the client's own quota. The broker charges the quotas of topics and groups. */
  chargeRead(messages: number, bytes: number): void
}
