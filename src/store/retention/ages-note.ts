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
}

export const AGES_FILE = new StateFile<AgesNote>('ternmq/clock', {
  about: 'state of the clock, for the ages of log files',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  codec: { encode, decode },
})

function encode(note: AgesNote): Buffer {
  return Buffer.from(JSON.stringify({ ...note, forwardMs: Object.fromEntries(note.forwardMs) }))
}

function decode(content: Buffer): AgesNote {
  const fields = JsonFields.ofFile(content, 'note of the clock')
  return {
    bootId: fields.optionalText('bootId'),
    sinceBootMs: fields.integer('sinceBootMs'),
    aheadMs: fields.integer('aheadMs'),
    forwardMs: fields.numberedTable('forwardMs', readInteger),
  }
}
