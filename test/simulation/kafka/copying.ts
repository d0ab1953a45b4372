import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Heartbeat, JoinGroup, SyncGroup } from '#ternmq/modules/kafka/gateway/groups/member-calls.ts'
import { OffsetFetch } from '#ternmq/modules/kafka/gateway/groups/offset-fetch.ts'
import { TxnOffsetCommit } from '#ternmq/modules/kafka/gateway/transactions/commit-offsets.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { Reader } from './consuming.ts'
import type { Content } from './kafka-ledger.ts'
import { KafkaLink, worstCodeOf } from './kafka-link.ts'
import { type KafkaStage, type Program, watched } from './kafka-stage.ts'
import { Session } from './producing.ts'

const SESSION_MS = 2000
const OWNER = Buffer.from('in')

const codeOf = ({ errorCode }: { readonly errorCode: number }): number => errorCode

/**
 * Copies `in` to `copy` exactly once, as Kafka Streams does: each worker has its own transactional id, and the
 * group gives all partitions to one of them.
 */
export function copying(stage: KafkaStage, id: string): Program {
  return watched(stage, (machine) => new Worker(stage, machine, id).run())
}

/** The offsets of the workers in `in`, once no transaction has pending ones. -1: none. */
export async function stableOffsets(link: KafkaLink, groupId: string): Promise<number[]> {
  const partitions = Array.from({ length: link.partitionCountOf('in') }, (_, partition) => partition)
  const asked = { groups: [{ groupId, topics: [{ name: 'in', partitions }] }], requireStable: true }
  const offsets: number[] = []
  const code = await link.ask(OffsetFetch, asked, ({ groups }) => {
    const found = groups[0]?.topics[0]?.partitions ?? []
    for (const { offset, partition } of found) offsets[partition] = Number(offset)
    return worstCodeOf([...groups, ...found])
  })
  assert.equal(code, ErrorCode.NONE, 'the result of OffsetFetch')
  return offsets
}

class Worker {
  readonly #stage: KafkaStage
  readonly #machine: ClientMachine
  readonly #link: KafkaLink
  readonly #session: Session
  #member = { memberId: '', generation: -1 }

  constructor(stage: KafkaStage, machine: ClientMachine, id: string) {
    this.#stage = stage
    this.#machine = machine
    this.#link = new KafkaLink(stage, machine)
    this.#session = new Session(stage, this.#link, id)
  }

  async run(): Promise<void> {
    while (!this.#machine.isStopped) {
      await this.#session.renew()
      const isOwner = await this.#join()
      if (isOwner) await this.#work()
      else if (isOwner === false) while (await this.#isMember()) await this.#link.pause(SESSION_MS / 3)
    }
  }

  /** @returns whether it has got the partitions; undefined if it must join again */
  async #join(): Promise<boolean | undefined> {
    const link = this.#link
    const { groupId } = this.#stage
    const protocols = [{ name: 'one', metadata: Buffer.alloc(0) }]
    const timeouts = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS }
    const request = { groupId, ...timeouts, memberId: this.#member.memberId, protocolType: 'copy', protocols }
    const { errorCode, generation, memberId, members } = await link.get(JoinGroup, request, codeOf)
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#member = { memberId: '', generation }
    else if (memberId !== '') this.#member = { memberId, generation }
    if (errorCode !== ErrorCode.NONE) return undefined
    const owner = members[randomBelow(this.#machine.random, Math.max(members.length, 1))]
    const assignments = owner ? [{ memberId: owner.memberId, assignment: OWNER }] : []
    const synced = await link.get(SyncGroup, { groupId, ...this.#member, assignments }, codeOf)
    this.#stage.log.info(
      { ...this.#member, code: synced.errorCode, owns: String(synced.assignment) },
      'JOINED',
    )
    return synced.errorCode === ErrorCode.NONE ? synced.assignment.equals(OWNER) : undefined
  }

  async #isMember(): Promise<boolean> {
    const code = await this.#link.ask(Heartbeat, { groupId: this.#stage.groupId, ...this.#member }, codeOf)
    return code === ErrorCode.NONE && !this.#machine.isStopped
  }

  /** It asks for its offsets once, and then goes on from its own positions. */
  async #work(): Promise<void> {
    const committed = await stableOffsets(this.#link, this.#stage.groupId)
    const reader = new Reader(this.#link, 'in')
    if (committed.includes(-1)) await reader.seekToEarliest()
    for (const [partition, offset] of committed.entries()) if (offset >= 0) reader.offsets[partition] = offset
    while (await this.#isMember()) {
      const content = await reader.next(500)
      if (!content || !(await this.#copy(content, reader.offsets))) return
    }
  }

  async #copy(content: Content, offsets: readonly number[]): Promise<boolean> {
    const values = content.flat().map(({ value }) => value)
    if (values.length === 0) return true
    const [session, { groupId }] = [this.#session, this.#stage]
    const partitions = offsets.flatMap((offset, partition) =>
      content[partition]?.length ? { partition, offset } : [],
    )
    const commit = { groupId, ...this.#member, topics: [{ name: 'in', partitions }] }
    const halves = [values.slice(0, 1), values.slice(1)]
    let isGood = await session.does((producer) => producer.add('copy', [0, 1]))
    for (const [partition, half] of halves.entries())
      isGood &&=
        half.length === 0 || (await session.does((producer) => producer.send('copy', partition, half)))
    await this.#dawdle()
    isGood &&= await session.does((producer) => producer.addGroup(groupId))
    isGood &&= await session.does(({ producerEpoch, producerId, transactionalId }) =>
      this.#link.ask(
        TxnOffsetCommit,
        { ...commit, transactionalId, producerId, producerEpoch },
        ({ topics }) => worstCodeOf(topics[0]?.partitions ?? []),
      ),
    )
    await this.#dawdle()
    isGood &&= await session.does((producer) => producer.end(true))
    this.#stage.log.info({ ...this.#member, values, partitions, isGood }, 'COPIED')
    this.#stage.tally.add(isGood ? 'copied' : 'not copied')
    return isGood
  }

  /** Now and then for so long that the other worker gets the partitions. */
  #dawdle(): Promise<void> {
    const isSlow = !this.#stage.isCalm && this.#machine.happens(0.04)
    return this.#link.pause(randomBelow(this.#machine.random, isSlow ? 3 * SESSION_MS : 150))
  }
}
