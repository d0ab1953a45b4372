import { MqError } from '../../base/errors.ts'
import type { Steps } from '../../base/steps.ts'
import { JsonFields, readText } from '../json/json-fields.ts'
import { type Contradiction, readContradiction } from './consumer-connection.ts'
import { type Retention, readRetention } from './topic-retention.ts'

/**
 * How much TERN_REPORT_GROUPS returns for each group. Each level includes those before it: the members, the
 * lags, the ages of unread messages with dead letters, and all queues with the subscriptions of each member.
 */
export const reportDetails = ['members', 'lags', 'ages', 'queues'] as const

export type ReportDetail = (typeof reportDetails)[number]

/** Whether a level of detail includes another one. */
export function hasDetail(detail: ReportDetail, wanted: ReportDetail): boolean {
  return reportDetails.indexOf(detail) >= reportDetails.indexOf(wanted)
}

/** A topic on one broker. In all reports, undefined means unknown. */
export interface TopicReport {
  readonly topic: string
  /** The topic's attribute `message.type`. */
  readonly type: string | undefined
  readonly isSystem: boolean
  readonly isOrdered: boolean
  readonly perm: number
  readonly readQueues: number
  readonly writeQueues: number
  /** Only for a static topic: the number of its logical queues on all brokers. */
  readonly staticQueues: number | undefined
  readonly messages: number | undefined
  /** Number of offsets whose records outlive their log files, if any. Compaction may have emptied some. */
  readonly keptOffsets?: number | undefined
  /** Size of the topic's messages; `deadBytes` is that of deleted ones still on disk. Reported since 0.12.0. */
  readonly sizeBytes?: number | undefined
  readonly deadBytes?: number | undefined
  /** Only with a bucket: the part of `sizeBytes` that is not on the disk. */
  readonly remoteBytes?: number | undefined
  readonly retention?: Retention | undefined
  /** Topic settings (`name=value`) that keep an older release's behavior until an upgrade. Absent if there are none. */
  readonly unadopted?: string | undefined
  readonly inPerSecond: number | undefined
  readonly lastStoredMs: number | undefined
}

/** The unread messages of a consumer group in one or more queues. */
export interface Backlog {
  lag: number | undefined
  /** Age of the oldest unread message. */
  ageMs: number | undefined
  /** The longest time for which one of the queues has had unread messages while its offset did not move. */
  stalledMs: number | undefined
}

export interface TopicBacklog extends Backlog {
  readonly topic: string
}

export interface QueueBacklog extends Backlog {
  readonly topic: string
  readonly queue: number
  readonly committed: number | undefined
  readonly maxOffset: number
  /** Index of the group member that consumes the queue. */
  readonly member: number | undefined
  /** Messages that were popped, and are not acknowledged yet. */
  readonly inFlight?: number | undefined
  /** Time since the group's offset in this queue last changed. */
  readonly unmovedMs?: number | undefined
}

/** A member of a group, with the backlog of its queues outside of retry topics. */
export interface MemberReport extends Backlog {
  readonly client: string
  readonly address: string
  readonly language: string
  /** The client's release, such as `5.3.3`. */
  readonly version: string | undefined
  readonly protocol: string
  /** Only at the detail `members`, and if the caller may see that user's clients. */
  readonly user?: string | undefined
  readonly heartbeatMs: number | undefined
  /** Number of the member's queues. Undefined if unknown, or if it pops or broadcasts and so owns none. */
  queues: number | undefined
  readonly isPopping?: boolean | undefined
  /** Only for a popping member: its unacknowledged messages. `inFlightMs` is how long it has had the oldest. */
  inFlight?: number | undefined
  inFlightMs?: number | undefined
  /** The member's filter expressions, by topic. */
  readonly filters: Readonly<Record<string, string>> | undefined
}

/** A consumer group on one broker. */
export interface GroupReport {
  readonly group: string
  readonly isEnabled: boolean | undefined
  readonly isBroadcasting: boolean
  readonly outPerSecond: number | undefined
  /** Messages that were popped, and are not acknowledged yet. */
  readonly inFlight: number | undefined
  /** How long the oldest in-flight message has been held. Ordered messages are left out, as they count as lag. */
  readonly inFlightMs?: number | undefined
  readonly deadLetters: number | undefined
  /** Number of dead letters that have not been redriven. */
  readonly deadLettersOpen: number | undefined
  /** The group's backlog by topic, including its retry topics. */
  readonly topics: readonly TopicBacklog[]
  /** Topics with unread messages that only this group has offsets in, and that its members do not subscribe to. */
  readonly unsubscribed?: readonly TopicBacklog[] | undefined
  readonly queues: readonly QueueBacklog[]
  readonly members: readonly MemberReport[] | undefined
  readonly contradictions: readonly Contradiction[] | undefined
}

/** Returns a backlog with all values unknown, as the initial value of a sum. */
export function noBacklog(): Backlog {
  return { lag: undefined, ageMs: undefined, stalledMs: undefined }
}

/** Returns a topic's backlog with all values unknown, as the initial value of a sum. */
export function noBacklogIn(topic: string): TopicBacklog {
  return { topic, lag: undefined, ageMs: undefined, stalledMs: undefined }
}

/** Adds the backlog of more queues. A sum stays unknown only if all parts are. */
export function addBacklog(sum: Backlog, { ageMs, lag, stalledMs }: Backlog): void {
  if (lag !== undefined) sum.lag = (sum.lag ?? 0) + lag
  if (ageMs !== undefined) sum.ageMs = Math.max(sum.ageMs ?? 0, ageMs)
  if (stalledMs !== undefined) sum.stalledMs = Math.max(sum.stalledMs ?? 0, stalledMs)
}

/** Entries of a list that are written in one step. */
const ENTRIES_PER_STEP = 500

/** Builds a page of reports incrementally: `{"reports":[...]}`. */
export class ReportsWriter {
  /** Number of characters written so far. */
  length = 0
  readonly #pieces: Buffer[] = []
  #text = '{"reports":['

  /** Adds a report to the page. @returns the remaining steps, if the report is of a group with long lists */
  add(report: TopicReport | GroupReport): Steps | undefined {
    if (this.length > 0) this.#write(',')
    const isLong = 'group' in report && report.topics.length + report.queues.length > ENTRIES_PER_STEP
    if (isLong) return this.#adding(report)
    this.#write(JSON.stringify(report))
    return undefined
  }

  get body(): Buffer {
    return Buffer.concat([...this.#pieces, Buffer.from(`${this.#text}]}`)])
  }

  *#adding({ members = [], queues, topics, ...rest }: GroupReport): Steps {
    this.#write(JSON.stringify(rest).slice(0, -1))
    for (const [name, list] of Object.entries({ members, queues, topics })) {
      this.#write(`,"${name}":[`)
      for (let at = 0; at < list.length; at += ENTRIES_PER_STEP) {
        this.#write((at > 0 ? ',' : '') + JSON.stringify(list.slice(at, at + ENTRIES_PER_STEP)).slice(1, -1))
        this.#pieces.push(Buffer.from(this.#text))
        this.#text = ''
        yield
      }
      this.#write(']')
    }
    this.#write('}')
  }

  #write(text: string): void {
    this.#text += text
    this.length += text.length
  }
}

/** @throws MqError badBody */
export function decodeTopicReports(body: Buffer): TopicReport[] {
  return pageOf(body, 'topic reports').objects('reports', (fields) => ({
    topic: fields.text('topic'),
    type: fields.optionalText('type'),
    isSystem: fields.flag('isSystem'),
    isOrdered: fields.flag('isOrdered'),
    perm: fields.integer('perm'),
    readQueues: fields.integer('readQueues'),
    writeQueues: fields.integer('writeQueues'),
    staticQueues: fields.optionalInteger('staticQueues'),
    messages: fields.optionalInteger('messages'),
    keptOffsets: fields.optionalInteger('keptOffsets'),
    sizeBytes: fields.optionalInteger('sizeBytes'),
    remoteBytes: fields.optionalInteger('remoteBytes'),
    deadBytes: fields.optionalInteger('deadBytes'),
    retention: fields.has('retention') ? readRetention(fields.object('retention')) : undefined,
    unadopted: fields.optionalText('unadopted'),
    inPerSecond: fields.number('inPerSecond'),
    lastStoredMs: fields.optionalInteger('lastStoredMs'),
  }))
}

/** @throws MqError badBody */
export function decodeGroupReports(body: Buffer): GroupReport[] {
  return pageOf(body, 'group reports').objects('reports', (fields) => ({
    group: fields.text('group'),
    isEnabled: fields.flag('isEnabled'),
    isBroadcasting: fields.flag('isBroadcasting'),
    outPerSecond: fields.number('outPerSecond'),
    inFlight: fields.optionalInteger('inFlight'),
    inFlightMs: fields.optionalInteger('inFlightMs'),
    deadLetters: fields.optionalInteger('deadLetters'),
    deadLettersOpen: fields.optionalInteger('deadLettersOpen'),
    topics: fields.objects('topics', readTopicBacklog),
    unsubscribed: fields.objects('unsubscribed', readTopicBacklog),
    queues: fields.objects('queues', readQueue),
    members: fields.objects('members', readMember),
    contradictions: fields.objects('contradictions', readContradiction),
  }))
}

/** Parses a page of reports with `JSON.parse`, which is several times faster. Only TernMQ writes these pages. */
function pageOf(body: Buffer, what: string): JsonFields {
  try {
    return new JsonFields(JSON.parse(body.toString()), what)
  } catch (cause) {
    throw new MqError('badBody', `the ${what} are not a JSON object`, { cause })
  }
}

function readBacklog(fields: JsonFields): Backlog {
  return {
    lag: fields.optionalInteger('lag'),
    ageMs: fields.optionalInteger('ageMs'),
    stalledMs: fields.optionalInteger('stalledMs'),
  }
}

function readTopicBacklog(fields: JsonFields): TopicBacklog {
  const { ageMs, lag, stalledMs } = readBacklog(fields)
  return { topic: fields.text('topic'), lag, ageMs, stalledMs }
}

function readQueue(fields: JsonFields): QueueBacklog {
  return {
    topic: fields.text('topic'),
    queue: fields.integer('queue'),
    committed: fields.optionalInteger('committed'),
    maxOffset: fields.integer('maxOffset'),
    member: fields.optionalInteger('member'),
    inFlight: fields.optionalInteger('inFlight'),
    unmovedMs: fields.optionalInteger('unmovedMs'),
    ...readBacklog(fields),
  }
}

function readMember(fields: JsonFields): MemberReport {
  return {
    client: fields.text('client'),
    address: fields.text('address'),
    language: fields.text('language'),
    version: fields.optionalText('version'),
    protocol: fields.text('protocol'),
    user: fields.optionalText('user'),
    heartbeatMs: fields.optionalInteger('heartbeatMs'),
    queues: fields.optionalInteger('queues'),
    isPopping: fields.has('isPopping') ? fields.flag('isPopping') : undefined,
    inFlight: fields.optionalInteger('inFlight'),
    inFlightMs: fields.optionalInteger('inFlightMs'),
    filters: fields.has('filters') ? Object.fromEntries(fields.table('filters', readText)) : undefined,
    ...readBacklog(fields),
  }
}
