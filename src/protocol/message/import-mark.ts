import { javaHashCode } from '../bytes/java-hash.ts'
import { isDlqTopic } from '../model/names.ts'

/** Property of a message that `ternmq import` has copied: its queue and offset in the source cluster. */
export const IMPORTED = 'TERN_IMPORTED'

/** Property of a delayed message that was imported before it was due. Only the import command reads its value. */
export const IMPORTED_DELAY = 'TERN_IMPORTED_DELAY'

/** Property of an imported dead letter: its offset ids in earlier clusters, to which its redriven copies refer. */
export const IMPORTED_IDS = 'TERN_IMPORTED_IDS'

/** The value of `ImportMark.firstOwn` if all earlier messages of the queue were imported. */
export const NO_OWN = -1

/** Where an imported message comes from. */
export interface ImportMark {
  readonly brokerName: string
  readonly queueId: number
  readonly queueOffset: number
  /** Store time at the source, in ms since 1970. */
  readonly storedMs: number
  /** Offset of the target queue's first message that was not imported, if it precedes this one; otherwise `NO_OWN`. */
  readonly firstOwn: number
  /** Source offset of the first earlier message that the import has skipped, if any. */
  readonly firstLeftOut?: number | undefined
}

/** The queue and offset of an imported message in the target cluster. */
interface TargetPosition {
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
}

/** Formats the value of the `IMPORTED` property: the source position, offsets, and a check of the target position. */
export function importMarkText(mark: ImportMark, place: TargetPosition): string {
  const { brokerName, firstLeftOut, firstOwn, queueId, queueOffset, storedMs } = mark
  const firsts = firstLeftOut === undefined ? firstOwn : `${firstOwn},${firstLeftOut}`
  return `${brokerName} ${queueId} ${queueOffset} ${storedMs} ${firsts} ${positionCheckOf(place)}`
}

/**
 * Parses the value of the property `IMPORTED`.
 * @returns undefined if it is invalid, or was made for another position: retries and other copies inherit it
 */
export function parseImportMark(text: string | undefined, place: TargetPosition): ImportMark | undefined {
  const match = /^(.+) (\d{1,9}) (\d{1,15}) (\d{1,15}) (-1|\d{1,15})(?:,(\d{1,15}))? (\w+)$/.exec(text ?? '')
  if (!match || match[7] !== positionCheckOf(place)) return undefined
  const [, brokerName = '', queueId, queueOffset, storedMs, firstOwn, firstLeftOut] = match
  return {
    brokerName,
    queueId: Number(queueId),
    queueOffset: Number(queueOffset),
    storedMs: Number(storedMs),
    firstOwn: Number(firstOwn),
    ...(firstLeftOut === undefined ? {} : { firstLeftOut: Number(firstLeftOut) }),
  }
}

/**
 * The offset ids that a dead letter had before it was imported. None for other messages, which may inherit them.
 * @param textOf returns the value of a property
 */
export function formerIdsOf(place: TargetPosition, textOf: (name: string) => string | undefined): string[] {
  const ids = isDlqTopic(place.topic) ? textOf(IMPORTED_IDS) : undefined
  return ids !== undefined && parseImportMark(textOf(IMPORTED), place) ? ids.split(' ') : []
}

function positionCheckOf({ queueId, queueOffset, topic }: TargetPosition): string {
  return `${(javaHashCode(topic) >>> 0).toString(36)}_${queueId}_${queueOffset}`
}
