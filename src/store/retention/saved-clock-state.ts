import { StateFile } from '../../base/store-file.ts'
import { JsonFields, readInteger } from '../../protocol/json/json-fields.ts'

/** State of the clock that the next start needs to compute the ages of log files. Saved in `<store>/ternmq/clock`. */
export interface SavedClockState {
  /** Identifies the boot of the machine in which this state was saved; undefined if the system has no boot id. */
  readonly bootId: string | undefined
  /** When this state was recorded, in ms since the boot. */
  readonly sinceBootMs: number
  /** Difference between the wall clock and the time since the boot. */
  readonly aheadMs: number
  /**
   * How far the clock was set forward between the last write to a log file and the last write to the next one, by the
   * start offset of the former. For the newest file: until this state was recorded.
   */
  readonly forwardMs: ReadonlyMap<number, number>
  /** The recorded jumps of the store time. Releases before 0.12.0 drop this field. */
  readonly storeTime?: SavedStoreTimeState
}

/** The saved periods of store time that a wrong clock may have added, and that do not count as age. */
export interface SavedStoreTimeState {
  /** Difference between the store time and the time since the boot. */
  readonly aheadMs: number
  /** The periods of store time that a wrong clock may have added, oldest first. */
  readonly gaps: readonly TimeGap[]
}

/** A period of store time that a clock jump has skipped, or a period without writes that includes a reboot. */
export interface TimeGap {
  readonly fromMs: number
  readonly toMs: number
  readonly isJump: boolean
}

export const AGES_FILE = new StateFile<SavedClockState>('ternmq/clock', {
  about: 'state of the clock, for the ages of log files',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode, decode },
})

function encode({ forwardMs, storeTime, ...note }: SavedClockState): Buffer {
  const ofStore = { storeAheadMs: storeTime?.aheadMs, gaps: storeTime?.gaps }
  return Buffer.from(JSON.stringify({ ...note, ...ofStore, forwardMs: Object.fromEntries(forwardMs) }))
}

function decode(content: Buffer): SavedClockState {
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
