import { below } from '#ternmq/base/host/simulated/random-range.ts'
import { ErrorCode } from '#ternmq/gateways/kafka/codec/error-code.ts'
import { Heartbeat, JoinGroup, SyncGroup } from '#ternmq/gateways/kafka/groups/member-calls.ts'
import { OffsetFetch } from '#ternmq/gateways/kafka/groups/offset-fetch.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { Reader } from './consuming.ts'
import { KafkaLink } from './kafka-link.ts'
import { type KafkaStage, type Program, watched } from './kafka-stage.ts'
import { Session } from './producing.ts'

export const COPYING_GROUP = 'copiers'

const groupId = COPYING_GROUP
const SESSION_MS = 2000
const OWNER = Buffer.from('in')

const codeOf = ({ errorCode }: { readonly errorCode: number }): number => errorCode

/**
 * Copies `in` to `copy` exactly once, as Kafka Streams does: each worker has its own transactional id, and the
 * group gives the partition to one of them.
 */
export function copying(stage: KafkaStage, id: string): Program {
  return watched(stage, (machine) => new Worker(stage, machine, id).run())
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

  /** @returns whether it has got the partition; undefined if it must join again */
  async #join(): Promise<boolean | undefined> {
    const link = this.#link
    const protocols = [{ name: 'one', metadata: Buffer.alloc(0) }]
    const timeouts = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS }
    const request = { groupId, ...timeouts, memberId: this.#member.memberId, protocolType: 'copy', protocols }
    const { errorCode, generation, memberId, members } = await link.get(JoinGroup, request, codeOf)
    if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) this.#member = { memberId: '', generation }
    else if (memberId !== '') this.#member = { memberId, generation }
    if (errorCode !== ErrorCode.NONE) return undefined
    const owner = members[below(this.#machine.random, Math.max(members.length, 1))]
    const assignments = owner ? [{ memberId: owner.memberId, assignment: OWNER }] : []
    const synced = await link.get(SyncGroup, { groupId, ...this.#member, assignments }, codeOf)
    this.#stage.log.info(
      { ...this.#member, code: synced.errorCode, owns: String(synced.assignment) },
      'JOINED',
    )
    return synced.errorCode === ErrorCode.NONE ? synced.assignment.equals(OWNER) : undefined
  }

  async #isMember(): Promise<boolean> {
    const code = await this.#link.ask(Heartbeat, { groupId, ...this.#member }, codeOf)
    return code === ErrorCode.NONE && !this.#machine.isStopped
  }

  /** It asks for its offset once, and then goes on from its own position. */
  async #work(): Promise<void> {
    const link = this.#link
    const asked = { groups: [{ groupId, topics: [{ name: 'in', partitions: [0] }] }], requireStable: true }
    const { groups } = await link.get(OffsetFetch, asked, ({ groups: [group] }) =>
      group?.errorCode === ErrorCode.NONE ? group.topics[0]?.partitions[0]?.errorCode : group?.errorCode,
    )
    const reader = new Reader(link, 'in')
    const committed = groups[0]?.topics[0]?.partitions[0]?.offset ?? -1
    if (committed < 0) await reader.seekToEarliest()
    else reader.offsets[0] = committed
    while (await this.#isMember()) {
      const [reads] = (await reader.next(500)) ?? []
      if (!reads) return
      const values = reads.map(({ value }) => value)
      const offset = reader.offsets[0] ?? 0
      if (values.length > 0 && !(await this.#copy(values, offset))) return
    }
  }

  async #copy(values: readonly string[], offset: number): Promise<boolean> {
    const session = this.#session
    const halves = [values.slice(0, 1), values.slice(1)]
    let isGood = await session.does((producer) => producer.add('copy', [0, 1]))
    for (const [partition, half] of halves.entries())
      isGood &&=
        half.length === 0 || (await session.does((producer) => producer.send('copy', partition, half)))
    await this.#dawdle()
    isGood &&= await session.does((producer) => producer.addGroup(groupId))
    isGood &&= await session.does((producer) => producer.commitOffset(groupId, 'in', offset, this.#member))
    await this.#dawdle()
    isGood &&= await session.does((producer) => producer.end(true))
    this.#stage.log.info({ ...this.#member, values, offset, isGood }, 'COPIED')
    this.#stage.tally.add(isGood ? 'copied' : 'not copied')
    return isGood
  }

  /** Now and then for so long that the other worker gets the partition. */
  #dawdle(): Promise<void> {
    const isSlow = !this.#stage.isCalm && this.#machine.happens(0.04)
    return this.#link.pause(below(this.#machine.random, isSlow ? 3 * SESSION_MS : 150))
  }
}
