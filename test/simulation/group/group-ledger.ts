import assert from 'node:assert/strict'
import type { AppendOutcome } from '#ternmq/store/append/pending-appends.ts'
import type { AppendResult, StoredMessage } from '#ternmq/store/test-kit/test-store.ts'
import type { LogImage } from './log-image.ts'

/** A message and its result, as known to the producer. */
export interface Sent {
  readonly topic: string
  readonly queueId: number
  readonly body: string
  /** Whether the producer waits for the disk and for the copies. */
  readonly waits: boolean
  /** Undefined if there was no response. */
  outcome: AppendOutcome | undefined
  queueOffset: number
  physicalOffset: number
  /** The record as its master had it. Undefined if the message is not known to be stored. */
  record: Buffer | undefined
  /** Addresses of the machines that had the message at the response, and have not lost it since. */
  readonly copies: Set<string>
  /** Whether the log of a later master does not have it. */
  isLost: boolean
}

/** A machine with a log, as the ledger sees it. */
export interface Replica {
  readonly address: string
  /** The log, as far as it survives a kill. */
  readonly image: LogImage
}

export interface Queue {
  readonly topic: string
  readonly queueId: number
}

/**
 * The messages that a group of machines must have, recorded outside of it. Independent of how the
 * group replicates: it only distinguishes the machine that accepts messages from the others.
 */
export class GroupLedger {
  readonly #sent: Sent[] = []
  readonly #byBody = new Map<string, Sent>()
  /** The log of each process that accepted messages. */
  readonly #logs: LogImage[] = []
  /** Logs that machines had before they lost the end. */
  readonly #lost: Replica[] = []
  readonly #copiesNeeded: number
  readonly #countsDiverged: boolean

  /**
   * @param rules `countsDiverged`: whether the protocol cannot tell at once that a machine has the
   *   log of another leader, and counts it as a copy until then
   */
  constructor(rules: { readonly copiesNeeded: number; readonly countsDiverged: boolean }) {
    this.#copiesNeeded = rules.copiesNeeded
    this.#countsDiverged = rules.countsDiverged
  }

  /** The log of the machine that accepts messages, or did so last. */
  get log(): LogImage | undefined {
    return this.#logs.at(-1)
  }

  add(message: Pick<Sent, 'topic' | 'queueId' | 'body' | 'waits'>): Sent {
    const sent: Sent = {
      ...message,
      outcome: undefined,
      queueOffset: -1,
      physicalOffset: -1,
      record: undefined,
      copies: new Set(),
      isLost: false,
    }
    this.#sent.push(sent)
    this.#byBody.set(sent.body, sent)
    return sent
  }

  /**
   * I1, I12: a message gets one response, and is stored then on as many machines as the response
   * says.
   * @param log the log of the machine that responds
   */
  answer(sent: Sent, result: AppendResult, log: LogImage, replicas: readonly Replica[]): void {
    assert.equal(sent.outcome, undefined, `I12: ${describe(sent)} has two results`)
    Object.assign(sent, result)
    const { outcome, physicalOffset, waits } = sent
    if (outcome === 'notWritable' || outcome === 'flushTimeout' || !waits) return
    assert(physicalOffset < log.end, `I1: the master does not have ${describe(sent)}`)
    const { bytes } = log
    sent.record = bytes.subarray(physicalOffset, physicalOffset + bytes.readInt32BE(physicalOffset))
    for (const replica of replicas) if (has(replica, sent)) sent.copies.add(replica.address)
    const needed = outcome === 'stored' ? this.#copiesNeeded : 1
    if (sent.copies.size >= needed) return
    // a machine can lose a message after it has reported it
    const had = this.#lost.filter((replica) => has(replica, sent))
    // each protocol can tell if that log is longer than the leader's
    const isUnnoticed = ({ image }: Replica): boolean => !image.isStartOf(log) && image.end <= log.end
    const diverged = this.#countsDiverged ? replicas.filter(isUnnoticed) : []
    const copies = new Set([...sent.copies, ...[...had, ...diverged].map(({ address }) => address)])
    assert(
      copies.size >= needed,
      `I1: ${describe(sent)} is on ${[...copies].join()}, but needs ${needed} copies`,
    )
  }

  /** Called when a leader is chosen from these machines: it must have what each of them has. */
  noteCopies(replicas: readonly Replica[]): void {
    for (const sent of this.#sent)
      for (const replica of replicas) if (has(replica, sent)) sent.copies.add(replica.address)
  }

  /** Whether one of the last messages has no result yet. */
  isWaiting(count: number): boolean {
    return this.#sent.slice(-count).some(({ outcome }) => outcome === undefined)
  }

  /** I14: the last messages were stored as required. */
  checkAccepted(count: number): void {
    for (const sent of this.#sent.slice(-count))
      assert.equal(sent.outcome, 'stored', `I14: the result of ${describe(sent)}`)
  }

  /** Called when a machine has lost the end of its log, or all of it. */
  lose({ address, image }: Replica, before: LogImage): void {
    this.#lost.push({ address, image: before })
    for (const { copies, physicalOffset, record } of this.#sent)
      if (record && physicalOffset + record.length > image.end) copies.delete(address)
  }

  /**
   * I1: called when a machine begins to accept messages. It must have each message that was stored
   * on one of the machines it was chosen from.
   */
  lead(leader: Replica, candidates: readonly Replica[]): void {
    for (const sent of this.#sent) {
      if (sent.isLost || !sent.record || has(leader, sent)) continue
      const holder = candidates.find(({ address }) => sent.copies.has(address))
      assert(!holder, `I1: ${leader.address} begins without ${describe(sent)}, which ${holder?.address} had`)
      sent.isLost = true
    }
    this.#logs.push(leader.image)
  }

  /**
   * I9: called when a machine has copied a part of the log. All of its log must be that of one
   * leader.
   */
  copy({ address, image }: Replica): void {
    const isCopy = this.#logs.findLast((log) => image.isStartOf(log)) !== undefined
    assert(isCopy, `I9: the log of ${address} up to ${image.end} is that of no master`)
  }

  /** I1, I2, I3, I12: checks all messages of a queue. */
  checkQueue({ topic, queueId }: Queue, found: readonly StoredMessage[], address: string): void {
    const name = `${topic}/${queueId} on ${address}`
    const there = new Set<Sent>()
    for (const [index, { body, physicalOffset, queueOffset }] of found.entries()) {
      assert.equal(queueOffset, index, `I2: ${name} has no message at ${index}`)
      const sent = this.#byBody.get(body)
      assert(sent, `I3: unknown message in ${name} at ${queueOffset}: ${short(body)}`)
      assert(!there.has(sent), `I3: ${name} has ${describe(sent)} twice`)
      assert.deepEqual([sent.topic, sent.queueId], [topic, queueId], `I3: ${describe(sent)} is in ${name}`)
      assert.notEqual(sent.outcome, 'notWritable', `I12: ${describe(sent)} was refused, but is in ${name}`)
      if (sent.outcome)
        assert.deepEqual(
          [queueOffset, physicalOffset],
          [sent.queueOffset, sent.physicalOffset],
          `I2: the place of ${describe(sent)} in ${name} has changed`,
        )
      there.add(sent)
    }
    for (const sent of this.#sent)
      if (sent.topic === topic && sent.queueId === queueId && sent.copies.size > 0 && !sent.isLost)
        assert(there.has(sent), `I1: ${describe(sent)} is not in ${name}`)
  }
}

function has({ image }: Replica, { physicalOffset, record }: Sent): boolean {
  return record !== undefined && image.has(physicalOffset, record)
}

function describe({ topic, queueId, queueOffset, physicalOffset, outcome, body }: Sent): string {
  return `${short(body)} (${topic}/${queueId} at ${queueOffset}, log offset ${physicalOffset}, result: ${outcome})`
}

function short(body: string): string {
  return body.length > 30 ? `${body.slice(0, 30)}...` : body
}
