import type { Clock, Timer } from '../../../base/host.ts'
import { StoreFile } from '../../../base/store-file.ts'
import {
  type AuditEntry,
  type AuditEvent,
  type AuditFilter,
  type AuditPage,
  type AuditPart,
  readAuditEntry,
} from '../../../protocol/body/audit-entries.ts'
import { LineFiles, type LineFilesParts } from './line-files.ts'

/** An audit entry stops counting repeats after this idle time. Counts are also written at this interval. */
const REPEAT_IDLE_MS = 60_000

/** An audit entry counts repeated events for at most this long. */
const ENTRY_MS_MAX = 3_600_000

/** Per audit category: how many entries can be counting repeated events at once. Each takes over 1 KiB of memory. */
const OPEN_ENTRIES_MAX = { changes: 0, messages: 100, refusals: 1000 } as const

/** Beyond this many open entries for refused requests, further refusals are only counted per client address. */
const DETAILED_REFUSALS_MAX = 100

/** Maximum number of file reads per audit query. Each reads 64 KiB. */
const CHUNKS_MAX = 32

const SUBJECT_LENGTH_MAX = 4000
const DETAILS_LENGTH_MAX = 2000
const NAME_LENGTH_MAX = 256

const SUMMARY_FIELDS = {
  user: '',
  via: '',
  request: '*',
  subject: '',
  details: 'too many to list each one',
} as const

/** Selects a page of entries. */
export interface AuditQuery extends AuditFilter {
  readonly part: AuditPart
  /** The search stops once it has this many entries. The page can have more, because whole chunks are read. */
  readonly countMax: number
  readonly cursor?: string | undefined
  /** Redacts what the reader may not see. The filter runs on the redacted entry, so it reveals nothing hidden. */
  readonly shownOf?: (entry: AuditEntry) => AuditEntry
}

export const AUDIT_FOLDER = new StoreFile('ternmq/audit/', {
  about: '[audit log](../tools/audit-log.md#files) of the broker, and leader changes',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
})

/** Records who made changes, read messages or was refused at a server (docs/tools/audit-log.md). */
export class AuditLog {
  readonly #categories: Readonly<Record<AuditPart, AuditCategoryLog>>
  readonly #clock: Clock
  #entrySerial = 0

  constructor(parts: Omit<LineFilesParts, 'name'>) {
    const { clock } = parts.host
    const bytesMax = parts.bytesMax / 3
    const part = (name: AuditPart): AuditCategoryLog =>
      new AuditCategoryLog(new LineFiles({ ...parts, name, bytesMax }), clock, OPEN_ENTRIES_MAX[name])
    this.#categories = { changes: part('changes'), messages: part('messages'), refusals: part('refusals') }
    this.#clock = clock
  }

  /**
   * Records an event. Each change gets its own entry, because their order matters. Other events are counted in one
   * entry per user, address, request and subject.
   */
  add(event: AuditEvent, kind: 'changes' | 'messages'): void {
    const { changes, messages, refusals } = this.#categories
    if (event.outcome !== 'ok') this.#merge(refusals, this.#summarizeIfTooMany(event))
    else if (kind === 'messages') this.#merge(messages, event)
    else changes.files.add(this.#entryOf(event))
  }

  /** @throws MqError invalidParameter for a wrong cursor; the disk's error */
  async page(query: AuditQuery): Promise<AuditPage> {
    const { files, unwritten } = this.#categories[query.part]
    const matches = matcherOf(query)
    const found = new Map<string, AuditEntry>()
    const take = (entries: readonly AuditEntry[]): void => {
      for (const entry of query.shownOf ? entries.map(query.shownOf) : entries)
        if (!found.has(entry.id) && matches(entry)) found.set(entry.id, entry)
    }
    let { cursor } = query
    for (let count = 0; count < CHUNKS_MAX; count++) {
      const chunk = await files.readBefore(cursor, readAuditEntry)
      if (cursor === undefined) take(unwritten)
      take(chunk.values)
      cursor = isBefore(chunk.values, query.fromMs) ? undefined : chunk.cursor
      // Always read past the first chunk: it has only the lines in memory, which need not be the newest.
      if (cursor === undefined || (count > 0 && found.size >= query.countMax)) break
    }
    return { entries: [...found.values()], cursor }
  }

  /** Resolves when all entries are durable, unless the disk fails. */
  async close(): Promise<void> {
    await Promise.all(Object.values(this.#categories).map((part) => part.close()))
  }

  #summarizeIfTooMany(event: AuditEvent): AuditEvent {
    const { open } = this.#categories.refusals
    if (open.size < DETAILED_REFUSALS_MAX || open.has(repeatKeyOf(event))) return event
    const summed = { ...event, ...SUMMARY_FIELDS }
    // Keep two places free for the entries that sum up refused requests from all further addresses.
    return open.size < OPEN_ENTRIES_MAX.refusals - 2 || open.has(repeatKeyOf(summed))
      ? summed
      : { ...summed, address: '' }
  }

  #merge(part: AuditCategoryLog, event: AuditEvent): void {
    const key = repeatKeyOf(event)
    if (!part.countRepeat(key)) part.begin(key, this.#entryOf(event))
  }

  #entryOf({ address, details, outcome, request, subject, user, via }: AuditEvent): AuditEntry {
    const atMs = this.#clock.nowMs()
    return {
      id: `${atMs}-${++this.#entrySerial}`,
      atMs,
      lastMs: atMs,
      count: 1,
      user: truncateText(user, NAME_LENGTH_MAX),
      address,
      via,
      request,
      outcome,
      subject: truncateText(subject, SUBJECT_LENGTH_MAX),
      details: truncateText(details, DETAILS_LENGTH_MAX),
    }
  }
}

/** An audit entry that is still counting repeats of its event. */
interface OpenAuditEntry {
  readonly first: AuditEntry
  readonly beganMs: number
  count: number
  lastMs: number
  writtenCount: number
  /** Whether the event has not repeated since the last timer tick. */
  isQuiet: boolean
}

/** One category of the audit log: its files, and its entries that are still counting repeats. */
class AuditCategoryLog {
  readonly files: LineFiles
  readonly open = new Map<string, OpenAuditEntry>()
  readonly #clock: Clock
  readonly #openMax: number
  #timer: Timer | undefined
  #isClosed = false

  constructor(files: LineFiles, clock: Clock, openMax: number) {
    this.#openMax = openMax
    this.files = files
    this.#clock = clock
  }

  /** Entries whose counts are higher than in the files. */
  get unwritten(): AuditEntry[] {
    return [...this.open.values()].filter(({ count, writtenCount }) => count > writtenCount).map(entryOf)
  }

  /** Counts a repeated event. @returns false if no entry is open for this key */
  countRepeat(key: string): boolean {
    const open = this.open.get(key)
    if (!open) return false
    open.count++
    open.lastMs = this.#clock.nowMs()
    open.isQuiet = false
    return true
  }

  begin(key: string, first: AuditEntry): void {
    if (this.#isClosed) return
    const [oldest] = this.open.size >= this.#openMax ? this.open : []
    if (oldest) {
      this.#write(oldest[1])
      this.open.delete(oldest[0])
    }
    const beganMs = this.#clock.monoMs()
    this.open.set(key, { first, beganMs, count: 1, lastMs: first.atMs, writtenCount: 1, isQuiet: false })
    this.files.add(first)
    this.#timer ??= this.#clock.after(REPEAT_IDLE_MS, this.#tick)
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const open of this.open.values()) this.#write(open)
    return this.files.close()
  }

  readonly #tick = (): void => {
    const nowMs = this.#clock.monoMs()
    for (const [key, open] of this.open) {
      this.#write(open)
      if (open.isQuiet || nowMs - open.beganMs >= ENTRY_MS_MAX) this.open.delete(key)
      open.isQuiet = true
    }
    this.#timer = this.open.size > 0 ? this.#clock.after(REPEAT_IDLE_MS, this.#tick) : undefined
  }

  #write(open: OpenAuditEntry): void {
    if (open.count > open.writtenCount) this.files.add(entryOf(open))
    open.writtenCount = open.count
  }
}

function entryOf({ count, first, lastMs }: OpenAuditEntry): AuditEntry {
  return { ...first, count, lastMs }
}

/** The key under which repeated events are counted. It omits the details of reads, whose offsets always differ. */
function repeatKeyOf({ address, details, outcome, request, subject, user, via }: AuditEvent): string {
  const reason = outcome === 'ok' ? '' : truncateText(details, DETAILS_LENGTH_MAX)
  return JSON.stringify([
    user,
    address,
    via,
    request,
    outcome,
    truncateText(subject, SUBJECT_LENGTH_MAX),
    reason,
  ])
}

/** Whether these lines and all earlier ones predate `fromMs`. It allows a margin, as counts are written late. */
function isBefore(entries: readonly AuditEntry[], fromMs: number | undefined): boolean {
  if (fromMs === undefined || entries.length === 0) return false
  return entries.every(({ lastMs }) => lastMs < fromMs - ENTRY_MS_MAX)
}

function truncateText(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text
}

function matcherOf({ fromMs, grep, request, toMs, user }: AuditFilter): (entry: AuditEntry) => boolean {
  const [name, word] = [request?.toUpperCase(), grep?.toLowerCase()]
  const textsOf = (entry: AuditEntry): string[] => [
    ...[entry.user, entry.address, entry.via, entry.request],
    ...[entry.subject, entry.details, entry.outcome],
  ]
  return (entry) =>
    (user === undefined || entry.user === user) &&
    (name === undefined || entry.request.includes(name)) &&
    (fromMs === undefined || entry.lastMs >= fromMs) &&
    (toMs === undefined || entry.atMs <= toMs) &&
    (word === undefined || textsOf(entry).some((text) => text.toLowerCase().includes(word)))
}
