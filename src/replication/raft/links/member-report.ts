import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { FIRST_LEVEL, featuresIn, type GroupFeatures } from '../../../protocol/model/group-features.ts'
import { type GroupLineage, lineageIn } from '../../../protocol/model/group-lineage.ts'
import type { LogPosition } from '../engine/engine.ts'
import { BARRED_WEIGHT } from '../leader-fitness.ts'
import { type EntryEnd, NO_POSITION } from '../log/entry.ts'
import { NO_ROSTER, type Roster, readRoster } from '../log/roster.ts'
import { type ReportedClock, readClock } from './reported-clock.ts'
import { portsJson, type ReportedPorts, readPorts } from './reported-ports.ts'

/**
 * A member's states. `new`: its store is in no group. `paused`: its broker is restarting or cannot start. `damaged`: it
 * has lost its Raft log or has diverged.
 */
const MEMBER_STATES = ['new', 'running', 'paused', 'damaged'] as const

/** A member's clock and disk health. Releases before 0.12.0 report neither. */
export interface MemberHealthReport {
  readonly clock?: ReportedClock | undefined
  /** The member's typical Raft log sync time (`SyncTimes.typicalMs`). */
  readonly syncMs?: number | undefined
  /** Whether the member's disk syncs are persistently slower than the other members'. */
  readonly isSlow?: boolean
}

/** One member's connectivity to the other members, by name. */
export interface MemberLinks {
  readonly heard: readonly string[]
  /** Members that have been unreachable for a while. Those that actively refuse connections do not count. */
  readonly lost: readonly string[]
  /** The leader's name. Empty if the reporting member knows no other member that leads. */
  readonly leader: string
}

/** What each member reports to the others, a few times per second and after each change of its role. */
export interface MemberReport extends MemberHealthReport {
  readonly standing: (typeof MEMBER_STATES)[number]
  /** The member's `host:port` for clients. */
  readonly address: string
  /** The member's ports for other client protocols. */
  readonly ports: ReportedPorts
  /** Whether the member is stopping, so the leader must drain its relayed connections. Unknown before 0.12.0. */
  readonly needsDrain?: boolean | undefined
  readonly processId: number
  /** The member's problem and its remedy, for operators. Empty if there is none. */
  readonly problem: string
  /** The member names in this member's dLegerPeers setting. */
  readonly peers: readonly string[]
  /** The member's connectivity. Undefined before release 0.13.0. */
  readonly links?: MemberLinks | undefined
  /** The member names in this member's preferredLeaderId setting. */
  readonly preferred: readonly string[]
  readonly features: GroupFeatures
  /** The group's id and history, also sent while `paused` or `damaged`. Undefined before 0.12.0. */
  readonly lineage?: GroupLineage | undefined
  /** Whether the member's store has topics or consumer groups. */
  readonly hasTables: boolean
  readonly logStart: number
  /** The log offset before which the member's messages have expired. Omitted without segments, as it is `logStart`. */
  readonly expiredEnd?: number | undefined
  readonly logEnd: number
  /** How long the member has been serving as leader. Valid only with `isServing`. */
  readonly servedMs: number
  /** How long ago the recent leader changes happened. A restarted member learns this from the others. */
  readonly electionAgesMs: readonly number[]
  /** Whether the member is `damaged` because its log differs from the group's. */
  readonly isDiverged?: boolean
  /** The Raft group's id. This field and the following ones are empty unless the member is `running`. */
  readonly groupId: string
  readonly node: number
  readonly term: number
  readonly last: LogPosition
  /** The member's last applied entry. Releases before 0.12.0 omit it and cannot compare logs. */
  readonly committed?: EntryEnd | undefined
  readonly roster: Roster
  /** Whether the member has been elected Raft leader. */
  readonly isLeader: boolean
  /** Whether the member is the leader and handles client requests. */
  readonly isServing: boolean
  /** Whether the member is the leader and accepts messages. */
  readonly isAccepting: boolean
  /** Whether the member has no handicap as a leader, so that `weight` is 0. */
  readonly isFit: boolean
  /** How unfit the member is to lead; 0 if it is fit. This field and `lacksData` come from `LeaderFitness`. */
  readonly weight: number
  readonly lacksData: boolean
  /** Whether the member's store refuses messages. */
  readonly isFull: boolean
  /** Whether the member has disk space for small urgent records, such as transaction markers. */
  readonly hasSomeSpace: boolean
  /** Whether the member refuses messages, but still has disk space for receipts, retries and dead letters. */
  readonly hasSpareSpace?: boolean | undefined
  /** Size of the log and segments. Sent only by a leader that has a follower with a full disk. */
  readonly storeBytes?: number | undefined
  /** Whether the member's disk is so full that it would delete messages before they expire. */
  readonly needsSpace: boolean
  /** Whether the member is copying a snapshot's commit log from the leader. */
  readonly isCopying: boolean
}

/** The part of a report that the Raft node provides. */
export type NodeReport = typeof NO_NODE

export const NO_NODE: Omit<
  MemberReport,
  | keyof MemberHealthReport
  | 'standing'
  | 'address'
  | 'ports'
  | 'needsDrain'
  | 'processId'
  | 'problem'
  | 'peers'
  | 'preferred'
  | 'features'
  | 'lineage'
  | 'hasTables'
  | 'logStart'
  | 'expiredEnd'
  | 'logEnd'
  | 'servedMs'
  | 'electionAgesMs'
> = {
  groupId: '',
  node: 0,
  term: 0,
  last: NO_POSITION,
  roster: NO_ROSTER,
  isLeader: false,
  isServing: false,
  isAccepting: false,
  isFit: false,
  weight: BARRED_WEIGHT,
  lacksData: false,
  isFull: false,
  hasSomeSpace: false,
  needsSpace: false,
  isCopying: false,
}

/** Id of the group of a member's store. Empty if it is in none. */
export function groupOf({ groupId, lineage }: MemberReport): string {
  return groupId || (lineage?.id ?? '')
}

export function isOfOtherGroup(report: MemberReport | undefined, id: string): boolean {
  return report !== undefined && id !== '' && groupOf(report) !== '' && groupOf(report) !== id
}

export function encodeReport(report: MemberReport): Buffer {
  // Add the unused field `damagedAt`, because releases before 0.12.0 require it.
  return Buffer.from(JSON.stringify(Object.assign({ damagedAt: -1 }, report, portsJson(report.ports))))
}

/** @throws MqError badBody if the report is malformed */
export function decodeReport(content: Buffer): MemberReport {
  const fields = JsonFields.ofBody(content, 'report of a member')
  const last = fields.object('last')
  const committed = fields.optionalObject('committed')
  const links = fields.optionalObject('links')
  return {
    standing: fields.word('standing', MEMBER_STATES),
    address: fields.text('address'),
    ports: readPorts(fields),
    needsDrain: fields.has('needsDrain') ? fields.flag('needsDrain') : undefined,
    processId: fields.integer('processId'),
    problem: fields.text('problem'),
    peers: fields.texts('peers'),
    links: links && { heard: links.texts('heard'), lost: links.texts('lost'), leader: links.text('leader') },
    preferred: fields.texts('preferred'),
    features: featuresIn(fields) ?? FIRST_LEVEL,
    lineage: lineageIn(fields),
    hasTables: fields.flag('hasTables'),
    logStart: fields.integer('logStart'),
    expiredEnd: fields.optionalInteger('expiredEnd'),
    logEnd: fields.integer('logEnd'),
    servedMs: fields.integer('servedMs'),
    electionAgesMs: fields.list('electionAgesMs', Number),
    groupId: fields.text('groupId'),
    node: fields.integer('node'),
    term: fields.integer('term'),
    last: { index: last.integer('index'), term: last.integer('term') },
    committed: committed && {
      index: committed.integer('index'),
      term: committed.integer('term'),
      logEnd: committed.integer('logEnd'),
    },
    isDiverged: fields.flag('isDiverged', false),
    roster: readRoster(fields.object('roster')),
    isLeader: fields.flag('isLeader'),
    isServing: fields.flag('isServing'),
    isAccepting: fields.flag('isAccepting'),
    isFit: fields.flag('isFit'),
    weight: fields.integer('weight', fields.flag('isFit') ? 0 : BARRED_WEIGHT),
    lacksData: fields.flag('lacksData', false),
    clock: readClock(fields),
    syncMs: fields.has('syncMs') ? fields.number('syncMs') : undefined,
    isSlow: fields.flag('isSlow', false),
    isFull: fields.flag('isFull'),
    storeBytes: fields.optionalInteger('storeBytes'),
    hasSomeSpace: fields.flag('hasSomeSpace', false),
    hasSpareSpace: fields.flag('hasSpareSpace', false),
    needsSpace: fields.flag('needsSpace'),
    isCopying: fields.flag('isCopying'),
  }
}
