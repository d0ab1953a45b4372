import assert from 'node:assert/strict'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import { PropertyName } from '#ternmq/protocol/message/message-properties.ts'
import { dlqTopicOf, SystemTopic } from '#ternmq/protocol/model/names.ts'
import { AwaitsRepair } from '#ternmq/store/commit-log/log-damage.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { CHECKS_MAX, type Sent } from './cluster-ledger.ts'
import type { Stage } from './programs.ts'

/** Compares what was sent with what groups have received, and with what the broker has stored. */
export class Deliveries {
  readonly #stage: Pick<Stage, 'ledger' | 'tally'>
  readonly #broker: () => Broker | undefined

  /** @param broker returns the one that accepts messages */
  constructor(stage: Pick<Stage, 'ledger' | 'tally'>, broker: () => Broker | undefined) {
    this.#stage = stage
    this.#broker = broker
  }

  /**
   * Describes a message that still has to be parked or delivered.
   * @param mayLoseRetries whether messages for retry can have been lost with a master
   */
  outstanding(mayLoseRetries = false): string | undefined {
    try {
      return this.#outstanding(mayLoseRetries)
    } catch (error) {
      if (error instanceof AwaitsRepair) return error.message
      throw error
    }
  }

  #outstanding(mayLoseRetries: boolean): string | undefined {
    const { ledger } = this.#stage
    const parked = new Set(this.#bodies(SystemTopic.TRANS_CHECK_MAX_TIME))
    const rest = [...ledger.sent].filter(({ id }) => !parked.has(id))
    const open = rest.find((sent) => ledger.isToBeParked(sent))
    if (open) return `${describe(open)} is not parked`
    return this.#undelivered(
      rest.filter((sent) => ledger.isExpected(sent)),
      mayLoseRetries,
    )
  }

  #undelivered(outstanding: readonly Sent[], mayLoseRetries: boolean): string | undefined {
    for (const sent of outstanding) {
      const groups = sent.topic === 'Order' ? ['ordered'] : sent.isPoison ? [] : ['pushed', 'popped']
      const missing = groups.find((group) => !sent.handledBy.has(group))
      if (missing) return `${missing} has not received ${describe(sent)}`
    }
    const deadLetters = new Set(this.#bodies(dlqTopicOf('pushed')))
    const poison = outstanding.find(
      ({ id, isCalm, isPoison }) => isPoison && (isCalm || !mayLoseRetries) && !deadLetters.has(id),
    )
    return poison && `${describe(poison)} is not in the dead-letter topic`
  }

  /**
   * I5, I7: each committed transaction is stored once, unless it was parked. Only messages whose
   * handlers always fail are dead letters.
   */
  checkStored(): void {
    const { ledger } = this.#stage
    const parked = new Set(this.#parked())
    const counts = new Map<string, number>()
    for (const id of this.#bodies('Plain')) counts.set(id, (counts.get(id) ?? 0) + 1)
    for (const sent of ledger.sent) {
      if (sent.kind !== 'transaction') continue
      const count = counts.get(sent.id) ?? 0
      if (sent.decision !== 'commit' || parked.has(sent.id))
        assert.equal(count, 0, `I5: ${describe(sent)} is stored`)
      else assert(count <= 1, `I5: ${describe(sent)} is stored ${count} times`)
    }
    const deadLetters = this.#bodies(dlqTopicOf('pushed'))
    for (const sent of ledger.sent) {
      if (!sent.isCalm || !sent.isPoison || !ledger.isExpected(sent)) continue
      const count = deadLetters.filter((id) => id === sent.id).length
      assert.equal(count, 1, `I7: ${describe(sent)} is ${count} times in the dead-letter topic`)
    }
    const poison = new Set([...ledger.sent].filter(({ isPoison }) => isPoison).map(({ id }) => id))
    for (const id of deadLetters) assert(poison.has(id), `I7: ${id} is in the dead-letter topic`)
  }

  /** I5: transactions that the broker has parked. Each must be parked once, after all checks. */
  #parked(): string[] {
    const parked = this.#stored(SystemTopic.TRANS_CHECK_MAX_TIME)
    for (const { id, message } of parked) {
      const checks = message.properties.get(PropertyName.TRANSACTION_CHECK_TIMES)
      assert.equal(checks, String(CHECKS_MAX), `I5: ${id} was parked after ${checks} checks`)
      this.#stage.tally.add('transaction parked')
    }
    const ids = parked.map(({ id }) => id)
    assert.equal(new Set(ids).size, ids.length, `I5: a transaction was parked twice: ${ids.join()}`)
    return ids
  }

  #bodies(topic: string): string[] {
    return this.#stored(topic).map(({ id }) => id)
  }

  #stored(topic: string): { id: string; message: ReceivedMessage }[] {
    const broker = this.#broker()
    const messages = broker ? storedMessages(broker, topic) : []
    return messages.map((message) => ({ id: message.text.split(' ')[0] ?? '', message }))
  }
}

function describe({ id, kind, outcome, decision, isPoison }: Sent): string {
  return `${id} (${[kind, outcome, decision, isPoison && 'always fails'].filter(Boolean).join(', ')})`
}
