import { createHmac, timingSafeEqual } from 'node:crypto'
import { RELEASE_0_2, type Release } from '../../base/release.ts'
import { putInt32 } from '../../protocol/bytes/big-endian.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { bytesOf } from '../../protocol/json/sliced-json.ts'
import {
  FIRST_LEVEL,
  featuresIn,
  type GroupFeatures,
  readGroupFeatures,
  releaseIn,
} from '../../protocol/model/group-features.ts'
import type { OwnCommit } from '../../protocol/model/own-commit.ts'
import { type Epoch, readEpochs } from '../epochs.ts'
import { FRAME_HEAD_BYTES, putFrameHead } from './ha-frame.ts'

/**
 * The first bytes of a TernMQ slave. A RocketMQ slave begins with an offset, whose first byte is
 * always 0.
 */
export const HANDSHAKE = Buffer.from('TERNMQ01')

/** Maximum size of a message from a slave that is not authenticated yet: mainly its epochs. */
export const FIRST_MESSAGE_BYTES_MAX = 256 * 1024

/** Maximum size of a message from an authenticated slave: offsets of its groups. */
export const SLAVE_MESSAGE_BYTES_MAX = 64 * 1024 * 1024

/**
 * Messages from the master to a TernMQ slave, in frames whose offset is the negative number. An
 * offset of the log is never negative.
 */
export const ControlKind = {
  /** `Challenge`, the answer to `SlaveHello`. */
  CHALLENGE: 1,
  /** `Welcome`: the log follows. */
  WELCOME: 2,
  /** `Refusal`: the connection is closed. */
  REFUSAL: 3,
  /** The content of a table: its name, a line feed, and its file. */
  TABLE: 4,
  /** Changes of tables, one per line. */
  CHANGES: 5,
  /** See `ExpiredQueues`. Only for a slave with `wantsExpired`, after the log that the master had then. */
  EXPIRED: 6,
  /** `GroupFeatures` after a change. It precedes all data that depends on the change. */
  FEATURES: 7,
  /** `replicas`: the addresses of all replicas that the master knows. A slave needs them after its promotion. */
  REPLICAS: 8,
  /** A message of `ReplicaCalls`. A slave sends one after a report of its negated size. */
  CALL: 9,
  /** `from`, `end`: the master has lost these records, and continues after them. See `LogCopier.skipTo`. */
  GAP: 10,
  /** `LogBounds`, in a group that uses segments. It follows the changes of tables before it. */
  BOUNDS: 11,
} as const

/** A record by its offset and checksum, to compare two logs. */
export interface RecordMark {
  readonly at: number
  readonly crc: number
}

/** Who a broker is. */
export interface Member {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  /** `host:port` for clients. */
  readonly address: string
  /** See `Replication`. Undefined before 0.12.0. */
  readonly replicaId?: string | undefined
  readonly processId: number
  readonly release: Release
}

export interface SlaveHello extends Member {
  /** mappedFileSizeCommitLog */
  readonly fileBytes: number
  readonly end: number
  readonly epochs: readonly Epoch[]
  readonly lastRecord: RecordMark | undefined
  /** Whether it may lack the ends of queues whose messages had all expired when it began. */
  readonly wantsExpired?: boolean
  /** The clock of its machine. Undefined before 0.12.0. */
  readonly machineMs?: number | undefined
  readonly nonce: string
}

export interface Challenge {
  readonly nonce: string
  readonly proof: string
}

export interface Welcome extends Member {
  readonly epochs: readonly Epoch[]
  /** Log offset at which the stream begins: the end of the slave, or the start of the master's log. */
  readonly from: number
  readonly features: GroupFeatures
}

/** Why a master refuses a slave. */
export interface Refusal {
  readonly reason: string
  /** Whether the slave has messages that the master does not have. */
  readonly isDiverged: boolean
  /** Offset up to which both logs are the same, if that is known. */
  readonly commonEnd: number | undefined
  /** Whether the slave is only too far behind a complete master with segments, and may copy all of it again. */
  readonly mayStartOver?: boolean
  /** The size of that copy. */
  readonly storeBytes?: number
}

/** Where the master's log begins, and its `MessageStore.expiredEnd`. */
export interface LogBounds {
  readonly logStart: number
  readonly expiredEnd: number
}

/** @throws MqError badBody */
export function decodeBounds(content: Buffer): LogBounds {
  const fields = JsonFields.ofBody(content, 'bounds of the log')
  return { logStart: fields.integer('logStart'), expiredEnd: fields.integer('expiredEnd') }
}

/** Why two TernMQ brokers refuse each other although their secrets are the same. */
export const NOT_AUTHENTICATED =
  'haSecret is not set, and the other broker has shown no valid certificate. Brokers on different machines, and all brokers if clients must authenticate, need the same haSecret, ' +
  'or TLS with certificates on both sides'

/** Proves to the other side that this one has the cluster's secret. */
export function proofOf(
  secret: string,
  side: 'master' | 'slave' | 'successor' | 'caller' | 'callee' | 'lineage' | 'relay' | 'place',
  nonces: readonly string[],
): string {
  return createHmac('sha256', secret)
    .update([side, ...nonces].join('\n'))
    .digest('hex')
}

export function isProof(given: string, expected: string): boolean {
  const [one, other] = [Buffer.from(given), Buffer.from(expected)]
  return one.length === other.length && timingSafeEqual(one, other)
}

/**
 * A message from the slave: its size, and JSON. The slave sends its `SlaveHello`, and after the
 * challenge its proof and the offsets that clients have committed there.
 */
export function encodeSlaveMessage(
  message: SlaveHello | { readonly proof: string } | { readonly commits: readonly OwnCommit[] },
): Buffer {
  const json = Buffer.from(JSON.stringify(message))
  const head = Buffer.alloc(4)
  putInt32(head, 0, json.length)
  return Buffer.concat([head, json])
}

/** A message from the master in a frame. */
export function encodeControl(kind: number, content: Buffer | object): Buffer {
  const bytes = content instanceof Buffer ? content : Buffer.from(JSON.stringify(content))
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  putFrameHead(head, 0, -kind, bytes.length)
  return Buffer.concat([head, bytes])
}

/** The content of a table in a frame. */
export function encodeTable(name: string, pieces: readonly Buffer[]): Buffer {
  const title = Buffer.from(`${name}\n`)
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  putFrameHead(head, 0, -ControlKind.TABLE, title.length + bytesOf(pieces))
  return Buffer.concat([head, title, ...pieces])
}

/** @throws MqError badBody */
export function decodeHello(content: Buffer): SlaveHello {
  const fields = JsonFields.ofBody(content, 'hello of the slave')
  const lastRecord = fields.optionalObject('lastRecord')
  return {
    ...readMember(fields),
    fileBytes: fields.integer('fileBytes'),
    end: fields.integer('end'),
    epochs: readEpochs(fields),
    lastRecord: lastRecord && { at: lastRecord.integer('at'), crc: lastRecord.integer('crc') },
    wantsExpired: fields.flag('wantsExpired', false),
    machineMs: fields.optionalInteger('machineMs'),
    nonce: fields.text('nonce'),
  }
}

/** @throws MqError badBody */
export function decodeCommits(content: Buffer): OwnCommit[] {
  return JsonFields.ofBody(content, 'offsets of the slave').objects('commits', (each) => ({
    group: each.text('group'),
    topic: each.text('topic'),
    queueId: each.integer('queueId'),
    offset: each.integer('offset'),
    ...(each.has('resetCount') && { resetCount: each.integer('resetCount') }),
  }))
}

/** @throws MqError badBody */
export function decodeProof(content: Buffer): string {
  return JsonFields.ofBody(content, 'proof of the slave').text('proof')
}

/** @throws MqError badBody */
export function decodeChallenge(content: Buffer): Challenge {
  const fields = JsonFields.ofBody(content, 'challenge of the master')
  return { nonce: fields.text('nonce'), proof: fields.text('proof') }
}

/** @throws MqError badBody */
export function decodeWelcome(content: Buffer): Welcome {
  const fields = JsonFields.ofBody(content, 'welcome of the master')
  return {
    ...readMember(fields),
    epochs: readEpochs(fields),
    from: fields.integer('from'),
    features: featuresIn(fields) ?? FIRST_LEVEL,
  }
}

/** @throws MqError badBody */
export function decodeFeatures(content: Buffer): GroupFeatures {
  return readGroupFeatures(JsonFields.ofBody(content, 'features of the master'))
}

/** What a master knows of its group. */
export interface KnownReplicas {
  /** `host:port` of all brokers that have had a copy of its log. */
  readonly replicas: readonly string[]
  /** The stored number of replicas. Undefined before 0.12.0. */
  readonly count: number | undefined
}

/** @throws MqError badBody */
export function decodeReplicas(content: Buffer): KnownReplicas {
  const fields = JsonFields.ofBody(content, 'replicas of the master')
  return {
    replicas: fields.texts('replicas'),
    count: fields.has('count') ? fields.integer('count') : undefined,
  }
}

/** @throws MqError badBody */
export function decodeRefusal(content: Buffer): Refusal {
  const fields = JsonFields.ofBody(content, 'refusal of the master')
  return {
    reason: fields.text('reason'),
    isDiverged: fields.flag('isDiverged'),
    commonEnd: fields.optionalInteger('commonEnd'),
    ...(fields.flag('mayStartOver', false) && {
      mayStartOver: true,
      storeBytes: fields.integer('storeBytes'),
    }),
  }
}

function readMember(fields: JsonFields): Member {
  return {
    clusterName: fields.text('clusterName'),
    brokerName: fields.text('brokerName'),
    brokerId: fields.integer('brokerId'),
    address: fields.text('address'),
    ...(fields.has('replicaId') && { replicaId: fields.text('replicaId') }),
    processId: fields.integer('processId'),
    release: releaseIn(fields) ?? RELEASE_0_2,
  }
}
