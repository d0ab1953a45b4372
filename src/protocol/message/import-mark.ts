import { javaHashCode } from '../bytes/java-hash.ts'
import { isDlqTopic } from '../model/names.ts'

/** Property of a message that `ternmq import` has copied: its place at the source. */
export const IMPORTED = 'TERN_IMPORTED'

/** Property of a message that was imported while it waited for its time. Only the command reads its value. */
export const IMPORTED_DELAY = 'TERN_IMPORTED_DELAY'

/** Property of an imported dead letter: its offset ids in earlier clusters, by which its redriven copies name it. */
export const IMPORTED_IDS = 'TERN_IMPORTED_IDS'

/** Value of `firstOwn` in a queue that has imported messages only. */
export const NO_OWN = -1

/** Where an imported message comes from. */
export interface ImportMark {
  readonly brokerName: string
  readonly queueId: number
  readonly queueOffset: number
  /** Store time at the source, in ms since 1970. */
  readonly storedMs: number
  /** Offset of the first message before this one that the target's queue has not got from the import. */
  readonly firstOwn: number
  /** Offset at the source of the first message before this one that the import has left out, if any. */
  readonly firstLeftOut?: number | undefined
}

/** The place of a marked message at the target. */
interface Place {
  readonly topic: string
  readonly queueId: number
  readonly queueOffset: number
}

/** Formats `broker queueId queueOffset storedMs firstOwn[,firstLeftOut] check`. */
export function importMarkText(mark: ImportMark, place: Place): string {
  const { brokerName, firstLeftOut, firstOwn, queueId, queueOffset, storedMs } = mark
  const firsts = firstLeftOut === undefined ? firstOwn : `${firstOwn},${firstLeftOut}`
  return `${brokerName} ${queueId} ${queueOffset} ${storedMs} ${firsts} ${checkOf(place)}`
}

/**
 * Parses the value of the property.
 * @returns undefined if it is invalid, or was made for another place: retries and other copies inherit it
 */
export function parseImportMark(text: string | undefined, place: Place): ImportMark | undefined {
  const match = /^(.+) (\d{1,9}) (\d{1,15}) (\d{1,15}) (-1|\d{1,15})(?:,(\d{1,15}))? (\w+)$/.exec(text ?? '')
  if (!match || match[7] !== checkOf(place)) return undefined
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
export function formerIdsOf(place: Place, textOf: (name: string) => string | undefined): string[] {
  const ids = isDlqTopic(place.topic) ? textOf(IMPORTED_IDS) : undefined
  return ids !== undefined && parseImportMark(textOf(IMPORTED), place) ? ids.split(' ') : []
}

function checkOf({ queueId, queueOffset, topic }: Place): string {
  return `${(javaHashCode(topic) >>> 0).toString(36)}_${queueId}_${queueOffset}`
}
