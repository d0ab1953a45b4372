import type { Clock } from '../../base/host.ts'
import type { Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { FastJson, FastJsonObject } from './fastjson.ts'
import { prettyFastJson, writeFastJson } from './fastjson-writer.ts'
import { type LazyEntry, LazyList, LazyTable, mapLazily } from './lazy-json.ts'

const ENTRIES_PER_SLICE = 2048
const PIECE_LENGTH = 64 * 1024

/** For time slicing, each run of this many characters in an entry costs as much as one more entry. */
const CHARS_PER_STEP = 256

export interface SlicedOptions {
  /** Whether to use the format of RocketMQ's files. */
  readonly isPretty?: boolean
  /** Writing stops beyond this size, which leaves the text incomplete. */
  readonly bytesMax?: number
}

/**
 * Writes an object as UTF-8 bytes, in pieces, and lets other work run meanwhile. It pauses between
 * the entries of those fields that are a `LazyTable` or a `LazyList`, also within such an entry.
 */
export async function writeInSlices(
  object: FastJsonObject,
  clock: Clock,
  options: SlicedOptions = {},
): Promise<Buffer[]> {
  const slices = new WorkSlices(clock, ENTRIES_PER_SLICE)
  const writing = piecesOf(object, options)
  for (let next = writing.next(); ; next = writing.next()) {
    if (next.done) return next.value
    if (slices.isDue(next.value)) await slices.pause()
  }
}

/** Writes an object as pieces of UTF-8 JSON, as a generator that can be paused. */
export function* writeInSteps(object: FastJsonObject, options: SlicedOptions): Steps<Buffer[]> {
  const writing = piecesOf(object, options)
  for (let next = writing.next(); ; next = writing.next()) {
    if (next.done) return next.value
    yield
  }
}

/** Writes an object's JSON in pieces, and yields each entry's cost for time slicing. */
function* piecesOf(
  object: FastJsonObject,
  { isPretty = false, bytesMax = Number.POSITIVE_INFINITY }: SlicedOptions,
): Generator<number, Buffer[]> {
  const pieces: Buffer[] = []
  let piece = ''
  let bytes = 0
  for (const text of textsOf(Object.entries(object), '{}', isPretty ? '' : undefined)) {
    piece += text
    if (piece.length >= PIECE_LENGTH) {
      const encoded = Buffer.from(piece)
      pieces.push(encoded)
      piece = ''
      bytes += encoded.length
      if (bytes > bytesMax) break
    }
    yield 1 + Math.floor(text.length / CHARS_PER_STEP)
  }
  pieces.push(Buffer.from(piece))
  return pieces
}

/** Number of bytes in all pieces. */
export function bytesOf(pieces: readonly Buffer[]): number {
  return pieces.reduce((sum, { length }) => sum + length, 0)
}

/**
 * Returns the text of an object or a list, entry by entry. Items of a list have no key.
 * @param indent undefined for a text without white space
 */
function* textsOf(
  entries: Iterable<LazyEntry>,
  brackets: '{}' | '[]',
  indent: string | undefined,
): Generator<string> {
  const inner = indent === undefined ? undefined : `${indent}\t`
  const line = lineBreakOf(inner)
  let before = brackets.charAt(0)
  for (const entry of entries) {
    const [key, value] = entry ?? []
    if (value === undefined || value === null) {
      yield ''
      continue
    }
    const head = `${before}${line}${key === undefined ? '' : `${writeFastJson(key)}:`}`
    before = ','
    if (isLazy(value)) {
      yield head
      yield* lazyTextsOf(value, inner)
    } else if (hasLazyField(value)) {
      yield head
      yield* textsOf(Object.entries(value), '{}', inner)
    } else yield head + textOf(value, inner)
  }
  yield before === ',' ? lineBreakOf(indent) + brackets.charAt(1) : brackets
}

function isLazy(value: FastJson): value is LazyTable | LazyList {
  return value instanceof LazyTable || value instanceof LazyList
}

function hasLazyField(value: FastJson): value is FastJsonObject {
  if (typeof value !== 'object' || Array.isArray(value)) return false
  for (const name in value) if (isLazy((value as FastJsonObject)[name])) return true
  return false
}

function lineBreakOf(indent: string | undefined): string {
  return indent === undefined ? '' : `\n${indent}`
}

function lazyTextsOf(value: LazyTable | LazyList, indent: string | undefined): Generator<string> {
  if (value instanceof LazyTable) return textsOf(value.entries, '{}', indent)
  return textsOf(
    mapLazily(value.items, (item) => [undefined, item]),
    '[]',
    indent,
  )
}

function textOf(value: FastJson, indent: string | undefined): string {
  return indent === undefined ? writeFastJson(value) : prettyFastJson(value, indent)
}
