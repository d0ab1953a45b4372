import { basename, dirname } from 'node:path'
import { MqError } from '../../../base/errors.ts'
import type { Disk } from '../../../base/host.ts'
import type { Codec } from '../../../base/saved-state.ts'
import type { ReadSteps } from '../../../base/steps.ts'
import { StoreFile } from '../../../base/store-file.ts'
import { checksumOf, readOrEmptyIfDamaged } from '../../../base/twin.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { checksumsOfFile, type TimerRunInfo } from './index/run-sums.ts'
import type { TimerPosition } from './index/timer-entry.ts'
import { partsOfRecallKey, recallKeyOf } from './recall-key.ts'
import type { TimerCount } from './timer-counts.ts'

/** The saved state of the timers. Together with the log, it is all that startup needs. */
export interface TimerSnapshot {
  /** Files of the index. They contain all pending timers with queue offsets below `indexed`. */
  readonly runs: readonly TimerRunInfo[]
  readonly indexed: number
  /** Timers before this position are done. */
  readonly done: TimerPosition
  /** Timers after `done` may be delivered too. Their copies are in the log from this offset on. */
  readonly logOffset: number
  /** Keys of recalled messages that are not due yet, by their TIMER_OUT_MS. */
  readonly deleted: readonly (readonly [number, readonly string[]])[]
  /** Number of pending messages in the index files, by topic. */
  readonly counts: readonly TimerCount[]
}

export const TIMERS_FOLDER = new StoreFile('ternmq/timers/', {
  about: 'index of timer messages',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  // A log truncation deletes the index, as it may list removed messages. It is then rebuilt from the log.
  removedBy: 'truncation',
  toFollowers: true,
  check: checkFile,
})

export const SNAPSHOT_CODEC: Codec<TimerSnapshot> = { encode, decode }

function encode(snapshot: TimerSnapshot): Buffer {
  const { runs, indexed, done, logOffset, deleted, counts } = snapshot
  const recalls = deleted.flatMap(([outMs, keys]) => keys.map((key) => ({ outMs, ...partsOfRecallKey(key) })))
  const text = JSON.stringify({
    runs: runs.map(({ name, count }) => `${name}:${count}`),
    sums: runs.map(({ sums = [] }) => sums.join(' ')),
    indexed,
    logOffset,
    dueMs: done.dueMs,
    queueOffset: done.queueOffset,
    deleted: recalls.map(({ outMs, deletes }) => `${outMs}:${deletes}`),
    // Store the recalls' topics in a separate field, so that earlier releases can ignore them.
    deletedIn: recalls.length > 0 ? recalls.map(({ topic }) => topic) : undefined,
    counts: counts.map(({ topic, count, changedMs }) => `${count}:${changedMs}:${topic}`),
  })
  const rest = Buffer.from(text.slice(1))
  return Buffer.concat([Buffer.from(`{"crc":${checksumOf(rest)},`), rest])
}

function decode(content: Buffer): TimerSnapshot {
  const fields = JsonFields.ofFile(content, 'timer snapshot')
  // The first field is the checksum of all others. Older releases write neither `crc` nor `sums`.
  if (fields.has('crc') || fields.has('sums')) {
    if (fields.integer('crc') !== checksumOf(content.subarray(content.indexOf(',') + 1)))
      throw new MqError('storeUnreadable', 'the timer snapshot does not match its checksum')
  }
  const sums = fields.texts('sums').map((text) => (text === '' ? [] : text.split(' ').map(Number)))
  const deleted = new Map<number, string[]>()
  const topics = fields.texts('deletedIn')
  for (const [index, [outMs, deletes]] of fields.texts('deleted').map(splitAtColon).entries()) {
    const key = recallKeyOf(deletes, topics[index])
    const keys = deleted.get(Number(outMs))
    if (keys) keys.push(key)
    else deleted.set(Number(outMs), [key])
  }
  return {
    runs: fields.texts('runs').map((text, index) => {
      const [name, count] = splitAtColon(text)
      return { name, count: Number(count), sums: sums[index] }
    }),
    indexed: fields.integer('indexed'),
    done: { dueMs: fields.integer('dueMs'), queueOffset: fields.integer('queueOffset') },
    logOffset: fields.integer('logOffset'),
    deleted: [...deleted],
    // Snapshots of earlier releases have no counts.
    counts: fields.texts('counts').map(countOf),
  }
}

/** Verifies a timer index file. One that the snapshot does not list is being written or deleted, and is skipped. */
function* checkFile(disk: Disk, path: string): ReadSteps<boolean> {
  const name = basename(path)
  const content = readOrEmptyIfDamaged(disk, `${dirname(path)}/snapshot`)
  let sums: readonly number[] | undefined
  try {
    sums = content && decode(content).runs.find((run) => run.name === name)?.sums
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    return name !== 'snapshot'
  }
  return sums === undefined || (yield* checksumsOfFile(disk, path)).join() === sums.join()
}

function countOf(text: string): TimerCount {
  const [count, rest] = splitAtColon(text)
  const [changedMs, topic] = splitAtColon(rest)
  return { topic, count: Number(count), changedMs: Number(changedMs) }
}

/** Splits a text at its first colon. */
function splitAtColon(text: string): [string, string] {
  const at = text.indexOf(':')
  return [text.slice(0, at), text.slice(at + 1)]
}
