import type { RecordDraft } from '../message/record-draft.ts'

/** The messages in the body of a stored batch. An index is the distance from the batch's first offset. */
export interface BatchContent {
  /** Memory in use. */
  readonly bytes: number
  /** False if compaction has removed the message. */
  has(index: number): boolean
  /** Sets the fields of a draft in which the messages differ. They are valid until the next call for any batch. */
  fill(draft: RecordDraft, index: number): void
}
