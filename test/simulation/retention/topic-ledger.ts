import assert from 'node:assert/strict'
import { TOMBSTONE_MS, type TopicPlan } from './topic-plans.ts'

/** No stored record is larger than its value by more than this. */
const OVERHEAD_BYTES_MAX = 400

/** A request without a response takes effect within this time, or never. */
const LATE_MS_MAX = 10_000

export interface Sent {
  readonly id: string
  readonly key: string
  /** Empty for a tombstone. */
  readonly value: Buffer
  readonly sentMs: number
  /** `due`: an acknowledged timer that no reader has seen. `deleted`: with its topic. */
  state: 'unknown' | 'due' | 'stored' | 'uncommitted' | 'deleted'
  offset: number | undefined
}

export interface Read {
  readonly id: string
  readonly offset: number
  readonly value: Buffer
}

/** All that a consumer gets from a queue. */
export interface Reading {
  /** Protocol and replica. */
  readonly by: string
  readonly records: readonly Read[]
  readonly end: number
  readonly beganMs: number
  readonly endedMs: number
}

/** What a topic must have and may have. It knows only the policy, and the requests and responses of the topic's client. */
export class TopicLedger {
  /** No acknowledged or read offset reaches it. */
  end = 0
  /** Records before it are deleted. */
  start = 0
  readonly #plan: TopicPlan
  readonly #keptMs: number
  readonly #sent = new Map<string, Sent>()
  #deletionCount = 0

  /** @param brokerMs the retention of a topic without a setting */
  constructor(plan: TopicPlan, brokerMs: number) {
    this.#plan = plan
    this.#keptMs = plan.keptMs ?? brokerMs
  }

  add(record: Pick<Sent, 'key' | 'value' | 'sentMs'>): Sent {
    const sent: Sent = {
      ...record,
      id: `${this.#plan.name}-${this.#sent.size}`,
      state: 'unknown',
      offset: undefined,
    }
    this.#sent.set(sent.id, sent)
    return sent
  }

  acknowledged(records: readonly Sent[], offset: number): void {
    assert(
      offset >= this.end,
      `I2: ${records[0]?.id} got the offset ${offset}, but its queue had reached ${this.end}`,
    )
    for (const [index, sent] of records.entries()) {
      sent.offset = offset + index
      if (sent.state === 'unknown') sent.state = 'stored'
    }
    this.end = offset + records.length
  }

  topicDeleted(): void {
    for (const sent of this.#sent.values()) if (sent.state === 'stored') sent.state = 'deleted'
    this.start = 0
    this.end = 0
    this.#deletionCount++
  }

  /** @returns a function for the case that any of the changes after this call may be lost */
  mark(): () => void {
    const [{ end, start }, deletionCount] = [this, this.#deletionCount]
    const states = new Map([...this.#sent.values()].map((sent) => [sent, sent.state]))
    return () => {
      let bytesLeft = this.#plan.keptBytes ?? Number.POSITIVE_INFINITY
      for (const sent of [...this.#sent.values()].reverse()) {
        bytesLeft -= sent.value.length + OVERHEAD_BYTES_MAX
        const isDropped = sent.state === 'stored' && ((sent.offset ?? 0) < this.start || bytesLeft < 0)
        if (isDropped || sent.state !== states.get(sent)) sent.state = 'unknown'
      }
      this.start = deletionCount === this.#deletionCount ? start : 0
      this.end = deletionCount === this.#deletionCount ? end : 0
    }
  }

  /** @throws AssertionError if the reading lacks a record, or has one too many */
  check(reading: Reading): void {
    const { by, end, records } = reading
    assert(end >= this.end, `I2: ${this.#plan.name} ends at ${end} for ${by}, but had reached ${this.end}`)
    this.end = end
    let next = this.start
    for (const { id, offset, value } of records) {
      const what = `${by} gets ${id} at ${offset}`
      const sent = this.#sent.get(id)
      assert(sent?.value.equals(value) && sent, `I3: ${what}, which was not sent like this`)
      assert(sent.state !== 'uncommitted' && sent.state !== 'deleted', `I32: ${what}, which is ${sent.state}`)
      assert(offset >= this.start, `I32: ${what}, but all before ${this.start} is deleted`)
      assert(offset >= next, `I31: ${what}, out of order`)
      assert((sent.offset ?? offset) === offset, `I31: ${what}, but it was at ${sent.offset}`)
      sent.state = 'stored'
      sent.offset = offset
      next = offset + 1
    }
    const found = new Set(records.map(({ id }) => id))
    const lost = this.#kept(reading).filter(({ id }) => !found.has(id))
    assert(lost.length === 0, `I31: ${by} does not get ${lost.map(({ id, offset }) => `${id} at ${offset}`)}`)
  }

  /**
   * What the broker has yet to deliver or to delete, after the last send.
   * @param fileBytes by so much a queue may exceed its size limit
   */
  outstanding({ endedMs, records }: Reading, fileBytes: number): string | undefined {
    const { isCompacted, keptBytes, keptMs, name } = this.#plan
    const isExpired = ({ sentMs }: Sent, ms = Number.POSITIVE_INFINITY): boolean => endedMs - sentMs >= ms
    const due = [...this.#sent.values()].find(
      (sent) => sent.state === 'due' && !isExpired(sent, this.#keptMs),
    )
    if (due) return `I31: the timer ${due.id} is not delivered`
    const read = records.flatMap(({ id }) => this.#sent.get(id) ?? [])
    if (read.some((sent) => isExpired(sent, keptMs))) return `I33: ${name} has expired records`
    if (isCompacted && new Set(read.map(({ key }) => key)).size < read.length)
      return `I33: ${name} is not compacted`
    const bytes = read.reduce((sum, { value }) => sum + value.length, 0)
    return keptBytes !== undefined && bytes > keptBytes + fileBytes
      ? `I33: ${name} has ${bytes} bytes`
      : undefined
  }

  #kept(reading: Reading): Sent[] {
    const { isCompacted, keptBytes = Number.POSITIVE_INFINITY } = this.#plan
    const newestFirst = [...this.#sent.values()]
      .filter(({ offset = -1, state }) => state === 'stored' && offset >= this.start && offset < reading.end)
      .sort((one, other) => (other.offset ?? 0) - (one.offset ?? 0))
    if (isCompacted) return this.#lastOfKeys(newestFirst, reading)
    let bytes = 0
    return newestFirst.filter(({ sentMs, value }) => {
      bytes += value.length + OVERHEAD_BYTES_MAX
      return bytes <= keptBytes && reading.endedMs - sentMs < this.#keptMs
    })
  }

  /** An old tombstone may be missing only together with all values of its key. */
  #lastOfKeys(newestFirst: readonly Sent[], { beganMs, endedMs, records }: Reading): Sent[] {
    const readKeys = new Set(records.map(({ id }) => this.#sent.get(id)?.key))
    const doubtful = [...this.#sent.values()].filter(
      ({ state, value }) => state === 'unknown' && value.length === 0,
    )
    return newestFirst.filter((sent) => {
      const { key, sentMs, value } = sent
      if (newestFirst.find((each) => each.key === key) !== sent) return false
      if (endedMs - sentMs < TOMBSTONE_MS || (readKeys.has(key) && endedMs - beganMs < TOMBSTONE_MS))
        return true
      return (
        value.length > 0 && !doubtful.some((each) => each.key === key && each.sentMs + LATE_MS_MAX > sentMs)
      )
    })
  }
}
