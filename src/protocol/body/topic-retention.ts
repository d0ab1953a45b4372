import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** What a topic keeps. */
export type Retention = {
  /** -1: no limit. */
  readonly ms: number
  /** Per queue. Undefined: no limit. */
  readonly bytes: number | undefined
  readonly isCompacted: boolean
  /** Whether a setting of the topic decides, so that a full disk deletes nothing early. */
  readonly isOwn: boolean
}

/** A topic whose stored settings get their full effect with an upgrade. */
export type Adoption = {
  readonly topic: string
  /** As `name=value`. */
  readonly settings: readonly string[]
  readonly retention: Retention
  /** Messages that some consumers get now, and none afterwards. Undefined if the time did not suffice to count them. */
  readonly deletedCount: number | undefined
}

/** @throws MqError badBody */
export function readRetention(fields: JsonFields): Retention {
  return {
    ms: fields.integer('ms'),
    bytes: fields.optionalInteger('bytes'),
    isCompacted: fields.flag('isCompacted'),
    isOwn: fields.flag('isOwn'),
  }
}

/** Encodes the response to a dry run of TERN_RAISE_FEATURE_LEVEL. */
export function encodeAdoptions(adoptions: readonly Adoption[]): Buffer {
  return fastJsonBytes({ adoptions })
}

/**
 * Brokers before TernMQ 0.12.0 send no body.
 * @throws MqError badBody
 */
export function decodeAdoptions(body: Buffer): Adoption[] {
  if (body.length === 0) return []
  return JsonFields.ofBody(body, 'adoptions').objects('adoptions', (fields) => ({
    topic: fields.text('topic'),
    settings: fields.texts('settings'),
    retention: readRetention(fields.object('retention')),
    deletedCount: fields.optionalInteger('deletedCount'),
  }))
}
