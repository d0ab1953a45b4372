import type { Packer, Unpacker } from '../model/packing.ts'

/** Where the journal has its restatements. */
export interface Bases {
  /** The offset at which the last complete one began. A load begins here. */
  readonly base: number
  /** That of the one before it. No earlier record is needed. */
  readonly spareBase: number
  /** By how much the journal may grow until the next one. */
  readonly leftBytes: number
}

/** Begins each record of the journal. A large entry has several records, and counts only with all of them. */
export interface EntryHead extends Bases {
  /** The entry decides about the messages with these ids. */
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
