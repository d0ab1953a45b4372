import { MqError } from '../../../../base/errors.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import type { CompiledSql } from '../../../../protocol/sql/compiled-sql.ts'
import type { MessageFilter } from '../../../../store/read/read-request.ts'
import { readRecordProperties } from './record-properties.ts'

/** Cost, in filter steps, of finding a record and its properties. */
const RECORD_STEPS = 40

/** A filter that must read the message if the queue entry alone does not decide the match. */
export interface RecordFilter extends MessageFilter {
  /** Checks the record at `[at, end)`. Only called if `mayMatch` has accepted the entry. */
  matchesRecord(source: Buffer, at: number, end: number): boolean
}

/**
 * Matches messages whose tag has one of these hashes (docs/protocol/semantics.md#tag-filter).
 * Clients must distinguish tags with the same hash.
 */
export class TagFilter implements MessageFilter {
  readonly #codes: ReadonlySet<number>

  constructor(codes: ReadonlySet<number>) {
    this.#codes = codes
  }

  mayMatch(tagsCode: number): boolean {
    return this.#codes.has(tagsCode | 0)
  }
}

/** Matches messages with one of these tags. */
export class ExactTagFilter extends TagFilter implements RecordFilter {
  steps = RECORD_STEPS
  readonly #tags: ReadonlySet<string>

  constructor(codes: ReadonlySet<number>, tags: ReadonlySet<string>) {
    super(codes)
    this.#tags = tags
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    this.steps = recordSteps(end - at)
    return (
      tryReadProperties(source, at, end) && this.#tags.has(properties.optionalText(PropertyName.TAGS) ?? '')
    )
  }
}

/** Matches messages whose properties make an SQL92 expression true. */
export class SqlMessageFilter implements RecordFilter {
  readonly sql: CompiledSql
  steps: number

  constructor(sql: CompiledSql) {
    this.sql = sql
    this.steps = RECORD_STEPS + sql.steps
  }

  mayMatch(): boolean {
    return true
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    const isMatch = tryReadProperties(source, at, end) && this.sql.matches(properties)
    this.steps = recordSteps(end - at) + this.sql.steps
    return isMatch
  }
}

/**
 * Matches messages of a retry topic by the group's expression for their original topic. Matches all
 * if there is none (`filterSupportRetry`, RocketMQ's ExpressionForRetryMessageFilter).
 */
export class RetryMessageFilter implements RecordFilter {
  steps = RECORD_STEPS
  readonly #filterOf: (topic: string) => CompiledSql | undefined

  /** @param filterOf returns the group's expression for a topic */
  constructor(filterOf: (topic: string) => CompiledSql | undefined) {
    this.#filterOf = filterOf
  }

  mayMatch(): boolean {
    return true
  }

  matchesRecord(source: Buffer, at: number, end: number): boolean {
    this.steps = recordSteps(end - at)
    if (!tryReadProperties(source, at, end)) return false
    const topic = properties.optionalText(PropertyName.RETRY_TOPIC)
    const sql = topic === undefined ? undefined : this.#filterOf(topic)
    const isMatch = sql?.matches(properties) ?? true
    this.steps += sql?.steps ?? 0
    return isMatch
  }
}

/** Returns a record's filtering cost in steps. The cost grows with size, as the record is scanned and verified. */
function recordSteps(bytes: number): number {
  return RECORD_STEPS + (bytes >> 6)
}

/** Properties of the current message. Shared by all filters, which keep no reference to them. */
const properties = new PropertyScan()

/** Loads a record's properties into `properties`. False if it has too many; such a message is not delivered. */
function tryReadProperties(source: Buffer, at: number, end: number): boolean {
  try {
    return readRecordProperties(properties, source, at, end)
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}
