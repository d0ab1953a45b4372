import type { Packer, Unpacker } from '../model/packing.ts'

/** Where the journal has its checkpoints (full copies of the queue state). */
export interface CheckpointOffsets {
  /** The journal offset at which the last complete checkpoint begins. Loading starts here. */
  readonly base: number
  /** The journal offset of the previous checkpoint, as a fallback. No earlier record is needed. */
  readonly spareBase: number
  /** How many bytes the journal may grow before the next checkpoint. */
  readonly leftBytes: number
}

/** The header of each journal record. A large entry has several records, and is valid only if all are present. */
export interface EntryHead extends CheckpointOffsets {
  /** The journal entry says which queues hold the messages from this id up to `coveredEnd`. */
  readonly coveredFrom: number
  readonly coveredEnd: number
  readonly partIndex: number
  readonly partCount: number
}

export function packHead(out: Packer, head: EntryHead): Packer {
  out.number(head.base).number(head.spareBase).number(head.leftBytes)
  return out.number(head.coveredFrom).number(head.coveredEnd).number(head.partIndex).number(head.partCount)
}

export function unpackHead(input: Unpacker): EntryHead {
  return {
    base: input.number(),
    spareBase: input.number(),
    leftBytes: input.number(),
    coveredFrom: input.number(),
    coveredEnd: input.number(),
    partIndex: input.number(),
    partCount: input.number(),
  }
}
