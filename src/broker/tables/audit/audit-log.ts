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

/** An entry ends after this time without a repeat. Counts are written at this interval. */
const PAUSE_MS = 60_000

/** An entry counts repeats for this long at most. */
const ENTRY_MS_MAX = 3_600_000

/** Entries of a part that can count repeats at the same time. Each takes more than 1 KiB of memory. */
const OPEN_MAX = { changes: 0, messages: 100, refusals: 1000 } as const

/** From this number of open entries for refusals on, further ones are only counted for their address. */
const DETAILED_REFUSALS_MAX = 100

/** Maximum number of reads per request. Each has 64 KiB. */
const CHUNKS_MAX = 32

const SUBJECT_LENGTH_MAX = 4000
const DETAILS_LENGTH_MAX = 2000
const NAME_LENGTH_MAX = 256

const SUMMED = { user: '', via: '', request: '*', subject: '', details: 'too many to list each one' } as const

/** Selects a page of entries. */
export interface AuditQuery extends AuditFilter {
  readonly part: AuditPart
  /** The search ends at this number of entries. The page can have more. */
  readonly countMax: number
  readonly cursor?: string | undefined
  /** Removes what the reader may not see. The filter applies to the result, so that it reveals nothing else. */
  readonly shownOf?: (entry: AuditEntry) => AuditEntry
}

export const AUDIT_FOLDER = new StoreFile('ternmq/audit/', {
  about: '[audit log](../tools/audit-log.md#files) of the broker, and leader changes',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
})

/** Records the changes, reads and refusals of a server with their users (docs/tools/audit-log.md). */
export class AuditLog {
  readonly #parts: Readonly<Record<AuditPart, Part>>
  readonly #clock: Clock
  #count = 0

  constructor(parts: Omit<LineFilesParts, 'name'>) {
    const { clock } = parts.host
    const bytesMax = parts.bytesMax / 3
    const part = (name: AuditPart): Part =>
      new Part(new LineFiles({ ...parts, name, bytesMax }), clock, OPEN_MAX[name])
    this.#parts = { changes: part('changes'), messages: part('messages'), refusals: part('refusals') }
    this.#clock = clock
  }

  /**
   * Each change has its own entry, because their order matters. Other events are counted in the entry of the
   * same user, address, request and subject.
   */
  add(event: AuditEvent, kind: 'changes' | 'messages'): void {
    const { changes, messages, refusals } = this.#parts
    if (event.outcome !== 'ok') this.#merge(refusals, this.#refusalOf(event))
    else if (kind === 'messages') this.#merge(messages, event)
    else changes.files.add(this.#entryOf(event))
  }

  /** @throws MqError invalidParameter for a wrong cursor; the disk's error */
  async page(query: AuditQuery): Promise<AuditPage> {
    const { files, unwritten } = this.#parts[query.part]
    const matches = matcherOf(query)
    const found = new Map<string, AuditEntry>()
    const take = (entries: readonly AuditEntry[]): void => {
      for (const entry of query.shownOf ? entries.map(query.shownOf) : entries)
        if (!found.has(entry.id) && matches(entry)) found.set(entry.id, entry)
    }
    let { cursor } = query
    for (let count = 0; count < CHUNKS_MAX; count++) {
      const chunk = await files.before(cursor, readAuditEntry)
      if (cursor === undefined) take(unwritten)
      take(chunk.values)
      cursor = isBefore(chunk.values, query.fromMs) ? undefined : chunk.cursor
      // the first chunk has only lines in memory, which need not be the newest
      if (cursor === undefined || (count > 0 && found.size >= query.countMax)) break
    }
    return { entries: [...found.values()], cursor }
  }

  /** Resolves when all entries are durable, unless the disk fails. */
  async close(): Promise<void> {
    await Promise.all(Object.values(this.#parts).map((part) => part.close()))
  }

  #refusalOf(event: AuditEvent): AuditEvent {
    const { open } = this.#parts.refusals
    if (open.size < DETAILED_REFUSALS_MAX || open.has(keyOf(event))) return event
    const summed = { ...event, ...SUMMED }
    // there is room for the two entries without an address
    return open.size < OPEN_MAX.refusals - 2 || open.has(keyOf(summed)) ? summed : { ...summed, address: '' }
  }

  #merge(part: Part, event: AuditEvent): void {
    const key = keyOf(event)
    if (!part.repeat(key)) part.begin(key, this.#entryOf(event))
  }

  #entryOf({ address, details, outcome, request, subject, user, via }: AuditEvent): AuditEntry {
    const atMs = this.#clock.nowMs()
    return {
      id: `${atMs}-${++this.#count}`,
      atMs,
      lastMs: atMs,
      count: 1,
      user: cut(user, NAME_LENGTH_MAX),
      address,
      via,
      request,
      outcome,
      subject: cut(subject, SUBJECT_LENGTH_MAX),
      details: cut(details, DETAILS_LENGTH_MAX),
    }
  }
}

/** An entry that counts its repeats. */
interface Open {
  readonly first: AuditEntry
  readonly beganMs: number
  count: number
  lastMs: number
  writtenCount: number
  /** Whether there was no event since the last tick. */
  isQuiet: boolean
}

/** The files of one part, and its entries that count repeats. */
class Part {
  readonly files: LineFiles
  readonly open = new Map<string, Open>()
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

  /** @returns false if no entry is open for this key */
  repeat(key: string): boolean {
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
    this.#timer ??= this.#clock.after(PAUSE_MS, this.#tick)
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
    this.#timer = this.open.size > 0 ? this.#clock.after(PAUSE_MS, this.#tick) : undefined
  }

  #write(open: Open): void {
    if (open.count > open.writtenCount) this.files.add(entryOf(open))
    open.writtenCount = open.count
  }
}

function entryOf({ count, first, lastMs }: Open): AuditEntry {
  return { ...first, count, lastMs }
}

/** Reads of a topic differ in their offsets. Refusals with different reasons are different events. */
function keyOf({ address, details, outcome, request, subject, user, via }: AuditEvent): string {
  const reason = outcome === 'ok' ? '' : cut(details, DETAILS_LENGTH_MAX)
  return JSON.stringify([user, address, via, request, outcome, cut(subject, SUBJECT_LENGTH_MAX), reason])
}

/** Whether the lines before these are too old as well. Counts are written late, so the order is not exact. */
function isBefore(entries: readonly AuditEntry[], fromMs: number | undefined): boolean {
  if (fromMs === undefined || entries.length === 0) return false
  return entries.every(({ lastMs }) => lastMs < fromMs - ENTRY_MS_MAX)
}

function cut(text: string, lengthMax: number): string {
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
