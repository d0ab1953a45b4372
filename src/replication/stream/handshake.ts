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
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import { type Epoch, readEpochs } from '../epochs.ts'
import { FRAME_HEAD_BYTES, putFrameHead } from './ha-frame.ts'

/** The first bytes of a TernMQ slave. A RocketMQ slave begins with an offset, whose first byte is always 0. */
export const HANDSHAKE_MAGIC = Buffer.from('TERNMQ01')

/** Maximum size of an unauthenticated slave's message, which consists mainly of its epochs. */
export const FIRST_MESSAGE_BYTES_MAX = 256 * 1024

/** Maximum size of an authenticated slave's message, which can contain its consumer offsets. */
export const SLAVE_MESSAGE_BYTES_MAX = 64 * 1024 * 1024

/**
 * The kinds of control frames from a master to a TernMQ slave. The frame's offset field has the negated kind; a real
 * log offset is never negative.
 */
export const ControlKind = {
  /** The master's authentication challenge, in answer to the slave's hello. */
  CHALLENGE: 1,
  /** A `Welcome`: the slave is accepted, and the log follows. */
  WELCOME: 2,
  /** A `Refusal`, after which the master closes the connection. */
  REFUSAL: 3,
  /** The content of a table: its name, a line feed, and its file. */
  TABLE: 4,
  /** Incremental table changes, one per line. */
  CHANGES: 5,
  /** The end offsets of expired queues, for a slave that asked for them. Sent after the log that precedes them. */
  EXPIRED: 6,
  /** `GroupFeatures` after a change. It precedes all data that depends on the change. */
  FEATURES: 7,
  /** `replicas`: the addresses of all replicas that the master knows. A slave needs them after its promotion. */
  REPLICAS: 8,
  /** A request or response between replicas. A slave sends one after its negated size, in place of an offset report. */
  CALL: 9,
  /** `from`, `end`: the master has lost the records in this range, and continues after it. */
  GAP: 10,
  /** The log's start and expiry offsets, in a group with segments. Sent after the table changes that precede them. */
  BOUNDS: 11,
} as const

/** A record by its offset and checksum, to compare two logs. */
export interface RecordMark {
  readonly at: number
  readonly crc: number
}

/** The identity that a master or slave sends in the handshake. */
export interface HaIdentity {
  readonly clusterName: string
  readonly brokerName: string
  readonly brokerId: number
  /** The broker's `host:port` for clients. */
  readonly address: string
  /** Identifies the broker's store; a replacement store has another id. Undefined before 0.12.0. */
  readonly replicaId?: string | undefined
  readonly processId: number
  readonly release: Release
}

export interface SlaveHello extends HaIdentity {
  /** The slave's log file size: the setting mappedFileSizeCommitLog. */
  readonly fileBytes: number
  readonly end: number
  readonly epochs: readonly Epoch[]
  readonly lastRecord: RecordMark | undefined
  /** Whether the slave may lack the end offsets of queues whose messages had all expired before it began to copy. */
  readonly wantsExpired?: boolean
  /** The wall clock time of the slave's machine. Undefined before 0.12.0. */
  readonly machineMs?: number | undefined
  readonly nonce: string
}

export interface Challenge {
  readonly nonce: string
  readonly proof: string
}

export interface Welcome extends HaIdentity {
  readonly epochs: readonly Epoch[]
  /** The log offset at which the stream begins: the end of the slave's log, or the start of the master's. */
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
  /** Whether the slave is only too far behind and may copy the store anew. Needs an intact master with segments. */
  readonly mayStartOver?: boolean
  /** The size of the master's store, which the slave would copy if it starts over. */
  readonly storeBytes?: number
}

/** The offset at which the master's log begins, and the one before which its messages have expired. */
export interface LogBounds {
  readonly logStart: number
  readonly expiredEnd: number
}

/** @throws MqError badBody if the content is malformed */
export function decodeBounds(content: Buffer): LogBounds {
  const fields = JsonFields.ofBody(content, 'bounds of the log')
  return { logStart: fields.integer('logStart'), expiredEnd: fields.integer('expiredEnd') }
}

/** The refusal text for two TernMQ brokers that have neither a haSecret nor trusted certificates. */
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

export function isValidProof(given: string, expected: string): boolean {
  const [one, other] = [Buffer.from(given), Buffer.from(expected)]
  return one.length === other.length && timingSafeEqual(one, other)
}

/**
 * Encodes a slave's handshake message as a size and JSON. The slave sends its `SlaveHello` and, after the challenge,
 * its proof and the consumer offsets committed at the slave.
 */
export function encodeSlaveMessage(
  message: SlaveHello | { readonly proof: string } | { readonly commits: readonly SlaveCommit[] },
): Buffer {
  const json = Buffer.from(JSON.stringify(message))
  const head = Buffer.alloc(4)
  putInt32(head, 0, json.length)
  return Buffer.concat([head, json])
}

/** Encodes a control frame from the master. */
export function encodeControl(kind: number, content: Buffer | object): Buffer {
  const bytes = content instanceof Buffer ? content : Buffer.from(JSON.stringify(content))
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  putFrameHead(head, 0, -kind, bytes.length)
  return Buffer.concat([head, bytes])
}

/** Encodes a control frame with a table's whole content. */
export function encodeTable(name: string, pieces: readonly Buffer[]): Buffer {
  const title = Buffer.from(`${name}\n`)
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  putFrameHead(head, 0, -ControlKind.TABLE, title.length + bytesOf(pieces))
  return Buffer.concat([head, title, ...pieces])
}

/** @throws MqError badBody if the content is malformed */
export function decodeHello(content: Buffer): SlaveHello {
  const fields = JsonFields.ofBody(content, 'hello of the slave')
  const lastRecord = fields.optionalObject('lastRecord')
  return {
    ...readHaIdentity(fields),
    fileBytes: fields.integer('fileBytes'),
    end: fields.integer('end'),
    epochs: readEpochs(fields),
    lastRecord: lastRecord && { at: lastRecord.integer('at'), crc: lastRecord.integer('crc') },
    wantsExpired: fields.flag('wantsExpired', false),
    machineMs: fields.optionalInteger('machineMs'),
    nonce: fields.text('nonce'),
  }
}

/** @throws MqError badBody if the content is malformed */
export function decodeCommits(content: Buffer): SlaveCommit[] {
  return JsonFields.ofBody(content, 'offsets of the slave').objects('commits', (each) => ({
    group: each.text('group'),
    topic: each.text('topic'),
    queueId: each.integer('queueId'),
    offset: each.integer('offset'),
    ...(each.has('resetCount') && { resetCount: each.integer('resetCount') }),
  }))
}

/** @throws MqError badBody if the content is malformed */
export function decodeProof(content: Buffer): string {
  return JsonFields.ofBody(content, 'proof of the slave').text('proof')
}

/** @throws MqError badBody if the content is malformed */
export function decodeChallenge(content: Buffer): Challenge {
  const fields = JsonFields.ofBody(content, 'challenge of the master')
  return { nonce: fields.text('nonce'), proof: fields.text('proof') }
}

/** @throws MqError badBody if the content is malformed */
export function decodeWelcome(content: Buffer): Welcome {
  const fields = JsonFields.ofBody(content, 'welcome of the master')
  return {
    ...readHaIdentity(fields),
    epochs: readEpochs(fields),
    from: fields.integer('from'),
    features: featuresIn(fields) ?? FIRST_LEVEL,
  }
}

/** @throws MqError badBody if the content is malformed */
export function decodeFeatures(content: Buffer): GroupFeatures {
  return readGroupFeatures(JsonFields.ofBody(content, 'features of the master'))
}

/** The replicas of a broker group, as its master knows them. */
export interface KnownReplicas {
  /** The `host:port` of each broker that has had a copy of the master's log. */
  readonly replicas: readonly string[]
  /** The stored number of replicas. Undefined before 0.12.0. */
  readonly count: number | undefined
}

/** @throws MqError badBody if the content is malformed */
export function decodeReplicas(content: Buffer): KnownReplicas {
  const fields = JsonFields.ofBody(content, 'replicas of the master')
  return {
    replicas: fields.texts('replicas'),
    count: fields.has('count') ? fields.integer('count') : undefined,
  }
}

/** @throws MqError badBody if the content is malformed */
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

function readHaIdentity(fields: JsonFields): HaIdentity {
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
