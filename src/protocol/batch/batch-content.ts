import type { RecordDraft } from '../message/record-draft.ts'

/** The messages in the body of a stored batch. An index is the distance from the batch's first offset. */
export interface BatchContent {
  /** Bytes of memory that this object retains. */
  readonly bytes: number
  /** Whether the batch has the message at this index. False if compaction has removed it. */
  has(index: number): boolean
  /** Fills a draft with the message at this index. The fields are valid until the next `fill` of any batch. */
  fill(draft: RecordDraft, index: number): void
}
