import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { FIRST_LEVEL, featuresIn, type GroupFeatures } from '../../../protocol/model/group-features.ts'
import { type GroupLineage, lineageIn } from '../../../protocol/model/group-lineage.ts'
import type { LogPosition } from '../engine/engine.ts'
import { BARRED } from '../fitness.ts'
import { type EntryEnd, NO_POSITION } from '../log/entry.ts'
import { NO_ROSTER, type Roster, readRoster } from '../log/roster.ts'
import { type ReportedClock, readClock } from './reported-clock.ts'
import { portsJson, type ReportedPorts, readPorts } from './reported-ports.ts'

/**
 * `new`: its store belongs to no group. `paused`: its broker starts again, or cannot. `damaged`: it has lost
 * its Raft log, or has diverged.
 */
const STANDINGS = ['new', 'running', 'paused', 'damaged'] as const

/** The clock and the disk of a member. Releases before 0.12.0 report neither. */
export interface MemberHealthReport {
  readonly clock?: ReportedClock | undefined
  /** See `SyncTimes.typicalMs`. */
  readonly syncMs?: number | undefined
  /** Whether its syncs are persistently slower than those of the others. */
  readonly isSlow?: boolean
}

/** The other members as one member sees them, by name. */
export interface MemberLinks {
  readonly heard: readonly string[]
  /** Those that have had no connection for a while, unless one side refuses it. */
  readonly lost: readonly string[]
  /** Empty if it knows no other member that leads. */
  readonly leader: string
}

/** What each member reports to the others, a few times per second and after each change of its role. */
export interface MemberReport extends MemberHealthReport {
  readonly standing: (typeof STANDINGS)[number]
  /** `host:port` for clients. */
  readonly address: string
  /** Its ports for the other protocols. */
  readonly ports: ReportedPorts
  /** Whether it stops, so that the leader must drain its proxied connections. Releases before 0.12.0 omit and ignore it. */
  readonly needsDrain?: boolean | undefined
  readonly processId: number
  /** What is wrong with it, and what to do. Empty if nothing is. */
  readonly problem: string
  /** The names in its dLegerPeers. */
  readonly peers: readonly string[]
  /** Undefined before 0.13.0. */
  readonly links?: MemberLinks | undefined
  /** The names in its preferredLeaderId. */
  readonly preferred: readonly string[]
  readonly features: GroupFeatures
  /** Also known while it is `paused` or `damaged`. Undefined before 0.12.0. */
  readonly lineage?: GroupLineage | undefined
  /** Whether its store has topics or groups. */
  readonly hasTables: boolean
  readonly logStart: number
  /** See `MessageStore`. Only if it uses segments; otherwise it is `logStart`. */
  readonly expiredEnd?: number | undefined
  readonly logEnd: number
  /** How long it has been serving. Meaningless unless it is. */
  readonly servedMs: number
  /** How long ago the last changes of the leader were. A member that has restarted learns them from the others. */
  readonly electionAgesMs: readonly number[]
  /** Whether it is `damaged` because its log differs from that of its group. */
  readonly isDiverged?: boolean
  /** The following are empty unless it is `running`. */
  readonly groupId: string
  readonly node: number
  readonly term: number
  readonly last: LogPosition
  /** The last entry that it has applied. Releases before 0.12.0 do not tell, and cannot compare logs. */
  readonly committed?: EntryEnd | undefined
  readonly roster: Roster
  /** Whether the engine has made it the leader. */
  readonly isLeader: boolean
  /** Whether it is the leader, and handles the requests of clients. */
  readonly isServing: boolean
  /** Whether it is the leader, and accepts messages. */
  readonly isAccepting: boolean
  /** Whether it would be a good leader: its weight is 0. */
  readonly isFit: boolean
  /** See `Fitness` for both. */
  readonly weight: number
  readonly lacksData: boolean
  /** Whether its store accepts no messages. */
  readonly isFull: boolean
  /** See `MessageStore.hasSomeSpace`. */
  readonly hasSomeSpace: boolean
  /** See `MessageStore.hasSpareSpace`. Only from a full member. */
  readonly hasSpareSpace?: boolean | undefined
  /** Size of log and segments. Only from a leader with a full follower. */
  readonly storeBytes?: number | undefined
  /** Whether its disk is so full that it would delete messages before they expire. */
  readonly needsSpace: boolean
  /** Whether it copies the messages of a snapshot. */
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
  weight: BARRED,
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
  // releases before 0.12.0 require `damagedAt`
  return Buffer.from(JSON.stringify(Object.assign({ damagedAt: -1 }, report, portsJson(report.ports))))
}

/** @throws MqError badBody */
export function decodeReport(content: Buffer): MemberReport {
  const fields = JsonFields.ofBody(content, 'report of a member')
  const last = fields.object('last')
  const committed = fields.optionalObject('committed')
  const links = fields.optionalObject('links')
  return {
    standing: fields.word('standing', STANDINGS),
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
    weight: fields.integer('weight', fields.flag('isFit') ? 0 : BARRED),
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
