import { StateFile } from '../../base/store-file.ts'
import { JsonFields, readInteger } from '../../protocol/json/json-fields.ts'

/**
 * State of the clock that the next start needs to compute the ages of log files. Saved in
 * `<store>/ternmq/clock`.
 */
export interface AgesNote {
  /** See `Host.bootId`. */
  readonly bootId: string | undefined
  /** When the note was made, in ms since the boot. */
  readonly sinceBootMs: number
  /** Difference between the wall clock and the time since the boot. */
  readonly aheadMs: number
  /**
   * How far the clock was set forward between the last write to a file and the last write to the
   * next one, by the start offset of the former. For the newest file: until the note was made.
   */
  readonly forwardMs: ReadonlyMap<number, number>
  /** Programs before 0.12.0 drop it. */
  readonly storeTime?: StoreTimeNote
}

/** The state of `TimeGaps`. */
export interface StoreTimeNote {
  /** Difference between the store time and the time since the boot. */
  readonly aheadMs: number
  /** Oldest first. */
  readonly gaps: readonly TimeGap[]
}

/** A period of store time that a jump of the clock has skipped, or else one without writes that has a reboot. */
export interface TimeGap {
  readonly fromMs: number
  readonly toMs: number
  readonly isJump: boolean
}

export const AGES_FILE = new StateFile<AgesNote>('ternmq/clock', {
  about: 'state of the clock, for the ages of log files',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode, decode },
})

function encode({ forwardMs, storeTime, ...note }: AgesNote): Buffer {
  const ofStore = { storeAheadMs: storeTime?.aheadMs, gaps: storeTime?.gaps }
  return Buffer.from(JSON.stringify({ ...note, ...ofStore, forwardMs: Object.fromEntries(forwardMs) }))
}

function decode(content: Buffer): AgesNote {
  const fields = JsonFields.ofFile(content, 'note of the clock')
  return {
    bootId: fields.optionalText('bootId'),
    sinceBootMs: fields.integer('sinceBootMs'),
    aheadMs: fields.integer('aheadMs'),
    forwardMs: fields.numberedTable('forwardMs', readInteger),
    storeTime: {
      aheadMs: fields.integer(fields.has('storeAheadMs') ? 'storeAheadMs' : 'aheadMs'),
      gaps: fields.objects('gaps', (gap) => ({
        fromMs: gap.integer('fromMs'),
        toMs: gap.integer('toMs'),
        isJump: gap.flag('isJump'),
      })),
    },
  }
}
