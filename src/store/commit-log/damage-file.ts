import { jsonLine } from '../../base/saved-state.ts'
import { StateFile } from '../../base/store-file.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import type { Range } from '../files/range-set.ts'

/** Offsets of a queue whose records are in segments. */
export interface SortedRange extends Range {
  readonly topic: string
  readonly queueId: number
}

/** Content of `damage.json`: the log and segment ranges that are damaged, lost or waiting for a repair. */
export interface DamageState {
  readonly waiting: readonly Range[]
  readonly lost: readonly Range[]
  readonly rewritten: readonly Range[]
  readonly suspects: readonly Range[]
  readonly expiredEnd: number
  readonly isNeeded: boolean
  readonly isEndOpen: boolean
  readonly lacksSorted: boolean
  readonly neededSorted: readonly SortedRange[]
  readonly undeleted: readonly string[]
}

export const DAMAGE_FILE = new StateFile<DamageState>('ternmq/damage.json', {
  about:
    'parts of the log that wait for a repair, that no replica has, or that do not match their Raft entry; topics whose queues must be rebuilt',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'leftOut',
  removedBy: 'logReset',
  codec: { encode: jsonLine, decode },
})

function decode(content: Buffer): DamageState {
  const fields = JsonFields.ofFile(content, 'list of damage')
  return {
    waiting: fields.objects('waiting', readRange),
    lost: fields.objects('lost', readRange),
    rewritten: fields.objects('rewritten', readRange),
    suspects: fields.objects('suspects', readRange),
    expiredEnd: fields.integer('expiredEnd'),
    isNeeded: fields.flag('isNeeded'),
    isEndOpen: fields.flag('isEndOpen'),
    lacksSorted: fields.flag('lacksSorted', false),
    neededSorted: fields.objects('neededSorted', readSortedRange),
    undeleted: fields.has('undeleted') ? fields.texts('undeleted') : [],
  }
}

/** Parses a range of queue offsets from the damage file. @throws MqError badBody */
export function readSortedRange(fields: JsonFields): SortedRange {
  return { topic: fields.text('topic'), queueId: fields.integer('queueId'), ...readRange(fields) }
}

/** Parses a range of log offsets from the damage file. @throws MqError badBody */
export function readRange(fields: JsonFields): Range {
  return { from: fields.integer('from'), end: fields.integer('end') }
}
