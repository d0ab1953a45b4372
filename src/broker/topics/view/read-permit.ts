import type { MqError } from '../../../base/errors.ts'

/** `consume`: a pull, pop or fetch. `lookUp`: a read by key or id. */
export type ReadUse = 'consume' | 'lookUp'

/** What one read may get of the messages that the broker has copied from other topics. */
export interface CopyRights {
  /** Whether reading some topic is denied explicitly. */
  readonly hasDeny: boolean
  /** Whether this topic has such a Deny, and the same read of it would be refused. */
  isDenied(topic: string): boolean
  /** Whether the retries of a group may be read. */
  hasGroup(group: string): boolean
}

/** The rights and the quota of a reader. Rights can change while a request waits, so the broker asks before each read. */
export interface ReadPermit {
  /** Undefined if the client may consume now. */
  consumeRefusal(consumed: { readonly topic: string; readonly group: string }): MqError | undefined
  /** Undefined if the client may read everything. */
  copyRights(use: ReadUse): CopyRights | undefined
  /** Charges the client's own quota. The broker charges those of topics and groups. */
  chargeRead(messages: number, bytes: number): void
}
