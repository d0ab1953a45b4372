import { fastJsonBytes } from '../json/fastjson-writer.ts'
import { JsonFields } from '../json/json-fields.ts'

/** The effective retention of a topic. */
export type Retention = {
  /** Retention time; -1 for no limit. */
  readonly ms: number
  /** Retention size per queue; undefined for no limit. */
  readonly bytes: number | undefined
  readonly isCompacted: boolean
  /** Whether the topic's own setting decides its retention. If so, a full disk does not delete its messages early. */
  readonly isOwn: boolean
}

/** A topic whose retention changes with an upgrade, because its stored settings then take full effect. */
export type RetentionChange = {
  readonly topic: string
  /** The affected settings, as `name=value`. */
  readonly settings: readonly string[]
  readonly retention: Retention
  /** Messages that some consumers can read now, and none after the upgrade. Undefined if counting timed out. */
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
export function encodeRetentionChanges(adoptions: readonly RetentionChange[]): Buffer {
  return fastJsonBytes({ adoptions })
}

/**
 * Decodes the response to a dry run. Brokers before TernMQ 0.12.0 send no body.
 * @throws MqError badBody
 */
export function decodeRetentionChanges(body: Buffer): RetentionChange[] {
  if (body.length === 0) return []
  return JsonFields.ofBody(body, 'adoptions').objects('adoptions', (fields) => ({
    topic: fields.text('topic'),
    settings: fields.texts('settings'),
    retention: readRetention(fields.object('retention')),
    deletedCount: fields.optionalInteger('deletedCount'),
  }))
}
