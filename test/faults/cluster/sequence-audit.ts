import assert from 'node:assert/strict'
import { connect } from '#ternmq/client/index.ts'
import type { Credentials } from '#ternmq/protocol/frame/signature.ts'
import { Auditor, assertNothingLost, assertSound } from '../audit.ts'
import { placeOf } from '../history.ts'
import type { OfficialClient } from './official-client.ts'
import type { Operation } from './operations.ts'
import { LOAD, type SequenceLoad } from './sequence-load.ts'

/** Compares the responses to a load that has ended with what the group has stored and delivered. */
export class SequenceAudit {
  readonly #load: SequenceLoad
  readonly #auditor: Auditor

  constructor(load: SequenceLoad) {
    this.#load = load
    this.#auditor = new Auditor(load.history)
  }

  /** Reads all messages. The other checks need this one first. */
  async checkStored(namesrv: string, credentials?: Omit<Credentials, 'securityToken'>): Promise<string> {
    await using client = await connect({ namesrv, ...credentials })
    const report = await this.#auditor.check(client, [LOAD.topic])
    assertNothingLost(report)
    assertSound(report)
    const { history, sends } = this.#load
    const { size } = history.acked
    return `${size} acknowledged, 0 lost, 0 twice; ${report.readCount - size} of ${sends.length - size} failed sends are stored`
  }

  checkOrder(): string {
    const last = new Map<string, number>()
    for (const { ack, language, queueId, sequence } of this.#load.sends) {
      if (!ack) continue
      const sender = `${language} in queue ${queueId}`
      const before = last.get(sender) ?? -1
      assert.ok(
        ack.queueOffset > before,
        `${sender}: message ${sequence} is at ${ack.queueOffset}, an earlier one at ${before}`,
      )
      last.set(sender, ack.queueOffset)
    }
    assert.equal(last.size, this.#load.senderCount, 'a sender has no acknowledged message')
    return `${last.size} senders, 0 out of order`
  }

  /** Each received message must be the one that is stored at its offset. */
  checkReceived({ language, received }: OfficialClient): string {
    const next = new Map<number, number>()
    for (const { queueId, queueOffset, sequence } of received) {
      const place = placeOf({ topic: LOAD.topic, queueId, queueOffset })
      const stored = this.#auditor.places.get(sequence)
      assert.ok(place === stored, `received message ${sequence} at ${place}, but it is stored at ${stored}`)
      const due = next.get(queueId) ?? 0
      assert.ok(language !== 'java' || queueOffset <= due, `received ${place} before offset ${due}`)
      next.set(queueId, Math.max(due, queueOffset + 1))
    }
    const againCount = received.length - new Set(received.map(({ sequence }) => sequence)).size
    return `${received.length} messages, ${againCount} of them again`
  }

  /** Numbers of the acknowledged messages of each leader, in the order of the commit log. */
  get countsByLeader(): number[] {
    const acks = this.#load.sends.flatMap(({ ack }) => ack ?? [])
    acks.sort((one, other) => one.commitLogOffset - other.commitLogOffset)
    const firsts = acks.flatMap(({ leader }, index) => (leader === acks[index - 1]?.leader ? [] : [index]))
    return firsts.map((first, index) => (firsts[index + 1] ?? acks.length) - first)
  }

  /** The sends as operations. A failed one has the offset at which it was found, or has had no effect. */
  get appends(): Operation[] {
    return this.#load.sends.flatMap(({ ack, callUs, queueId, sequence }) => {
      const found = this.#auditor.places.get(sequence)?.split(' ').at(-1)
      if (!ack && found === undefined) return []
      const value = ack?.queueOffset ?? Number(found)
      return { model: 'queue', key: String(queueId), kind: 'append', value, callUs, returnUs: ack?.returnUs }
    })
  }
}
