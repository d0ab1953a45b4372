import type { FastJsonObject } from '../json/fastjson.ts'
import { type JsonBody, JsonFields } from '../json/json-fields.ts'
import { LazyList, mapLazily } from '../json/lazy-json.ts'

/** Offset of a group in one queue before and after a reset. */
export interface QueueMove {
  readonly queueId: number
  /** The group's offset before the reset; undefined if it had none. */
  readonly before: number | undefined
  /** The group's offset after the reset; undefined if it has none. */
  readonly after: number | undefined
}

/** An offset change in a reset preview, with the bounds of the queue. */
export interface PreviewedMove extends QueueMove {
  readonly minOffset: number
  readonly maxOffset: number
}

/** A change of a group's offsets by an admin. Stored so that it can be undone. */
export interface OffsetChange {
  /** Number of the change on this broker. */
  readonly id: number
  readonly kind: 'reset' | 'clone' | 'undo'
  /** Time of the change, in ms since 1970. */
  readonly timestampMs: number
  readonly group: string
  readonly topic: string
  readonly moves: readonly QueueMove[]
}

/** The response to TERN_PREVIEW_OFFSET_RESET. */
export function previewJson(moves: readonly PreviewedMove[]): FastJsonObject {
  return { moves: movesJson(moves) }
}

/** @throws MqError badBody */
export function decodePreview(body: Buffer): PreviewedMove[] {
  return JsonFields.ofBody(body, 'offset reset preview').objects('moves', (fields) => ({
    ...readMove(fields),
    minOffset: fields.integer('minOffset'),
    maxOffset: fields.integer('maxOffset'),
  }))
}

/** The response to TERN_LIST_OFFSET_CHANGES and TERN_UNDO_OFFSET_CHANGE, and the stored changes. */
export function offsetChangesJson(changes: readonly OffsetChange[]): FastJsonObject {
  const changeJson = (change: OffsetChange): FastJsonObject => ({ ...change, moves: movesJson(change.moves) })
  return { changes: new LazyList(mapLazily(changes, changeJson)) }
}

function movesJson(moves: readonly QueueMove[]): LazyList {
  return new LazyList(mapLazily(moves, (move) => ({ ...move })))
}

/** @throws MqError badBody */
export function decodeOffsetChanges(body: JsonBody): OffsetChange[] {
  return JsonFields.ofBody(body, 'offset changes').objects('changes', readChange)
}

/**
 * Decodes one change from the journal.
 * @throws MqError badBody
 */
export function decodeOffsetChange(body: Buffer): OffsetChange {
  return readChange(JsonFields.ofBody(body, 'offset change'))
}

function readChange(fields: JsonFields): OffsetChange {
  return {
    id: fields.integer('id'),
    kind: fields.word('kind', ['reset', 'clone', 'undo']),
    timestampMs: fields.integer('timestampMs'),
    group: fields.text('group'),
    topic: fields.text('topic'),
    moves: fields.objects('moves', readMove),
  }
}

function readMove(fields: JsonFields): QueueMove {
  return {
    queueId: fields.integer('queueId'),
    before: fields.optionalInteger('before'),
    after: fields.optionalInteger('after'),
  }
}
