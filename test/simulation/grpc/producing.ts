import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Draft } from '#ternmq/modules/rocketmq/grpc/codec/codec.ts'
import {
  ClientType,
  Code,
  type Message,
  MessageType,
  TransactionResolution,
  TransactionSource,
} from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import type { TelemetryCommand } from '#ternmq/modules/rocketmq/grpc/codec/generated/service.ts'
import { timeOf } from '#ternmq/modules/rocketmq/grpc/codec/times.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Outcome, Sent } from '../cluster/cluster-ledger.ts'
import { draw } from '../draw.ts'
import { GrpcLink } from './grpc-link.ts'
import { type GrpcStage, watch } from './grpc-stage.ts'

export const sendKinds = { send: 3, batch: 1, delay: 1, ordered: 2, transaction: 2 } as const

/** More than the window of a stream. */
const LARGE_BYTES = 140_000

const RESOLUTIONS = {
  commit: TransactionResolution.COMMIT,
  rollback: TransactionResolution.ROLLBACK,
} as const

const OUTCOMES: Readonly<Record<number, Outcome>> = {
  [Code.OK]: 'ok',
  [Code.MASTER_PERSISTENCE_TIMEOUT]: 'unsynced',
  [Code.SLAVE_PERSISTENCE_TIMEOUT]: 'unsynced',
}

/** Sends messages of all types, and responds to the checks of transactions. */
export class Producer {
  readonly #stage: GrpcStage
  readonly #machine: ClientMachine
  readonly #link: GrpcLink

  constructor(stage: GrpcStage, machine: ClientMachine) {
    this.#stage = stage
    this.#machine = machine
    this.#link = new GrpcLink(stage, machine.host)
  }

  async run(): Promise<void> {
    const [stage, { random }] = [this.#stage, this.#machine]
    const publishing = { topics: [{ name: 'Plain' }, { name: 'Order' }] }
    await this.#link.start({ clientType: ClientType.PRODUCER, publishing }, (command) =>
      watch(stage, this.#check(command)),
    )
    for (; ; await this.#link.pause(randomBelow(random, 1000)))
      if (stage.isSending) void watch(stage, this.#send(draw(random, sendKinds)))
  }

  async #send(kind: Sent['kind']): Promise<void> {
    const { clock, isCalm, ledger, log, tally } = this.#stage
    const order = {
      ...{ kind, isCalm, topic: kind === 'ordered' ? 'Order' : 'Plain' },
      delayMs: kind === 'delay' ? 500 + randomBelow(this.#machine.random, 3000) : 0,
      isPoison: kind === 'send' && this.#machine.happens(0.05),
    }
    const all = Array.from({ length: kind === 'batch' ? 3 : 1 }, () =>
      ledger.send({ ...order, id: ledger.nextId() }, clock.monoMs()),
    )
    const result = await this.#link.call('SendMessage', {
      messages: all.map((sent) => this.#messageOf(sent)),
    })
    for (const [index, sent] of all.entries()) {
      const entry = result.responses[0]?.entries[index]
      const code = entry?.status?.code ?? result.code
      sent.outcome = result.how === 'lost' ? 'unknown' : (OUTCOMES[code ?? 0] ?? 'refused')
      tally.add(`${kind} ${sent.outcome}`)
      log.info({ id: sent.id, kind, outcome: sent.outcome, code }, 'SENT')
      if (kind === 'transaction') await this.#decide(sent, entry?.transactionId)
    }
  }

  #messageOf({ delayMs, id, isPoison, kind, topic }: Sent): Draft<Message> {
    const { brokerMs, ledger } = this.#stage
    const { random } = this.#machine
    const bytes = !isPoison && this.#machine.happens(0.01) ? LARGE_BYTES : randomBelow(random, 900)
    const systemProperties = {
      messageId: id,
      ...(kind === 'ordered' && { messageGroup: `order-${randomBelow(random, 4)}` }),
      ...(kind === 'delay' && { deliveryTimestamp: timeOf(brokerMs() + delayMs + 1) }),
      ...(kind === 'transaction' && { messageType: MessageType.TRANSACTION }),
    }
    return { topic: { name: topic }, body: Buffer.from(ledger.bodyOf(id, bytes)), systemProperties }
  }

  /** Some transactions end only at a check, and some never. */
  async #decide(sent: Sent, transactionId: string | undefined): Promise<void> {
    const machine = this.#machine
    if (sent.outcome !== 'ok') sent.decision = 'rollback'
    else if (sent.isCalm || machine.happens(0.95)) {
      sent.decision = machine.happens(0.7) ? 'commit' : 'rollback'
      if (machine.happens(0.7)) await this.#end(transactionId, sent.decision, TransactionSource.SOURCE_CLIENT)
    }
  }

  async #check({ recoverOrphanedTransactionCommand: command }: TelemetryCommand): Promise<void> {
    if (!command) return
    this.#stage.tally.add('transaction checked')
    const decision = this.#stage.ledger.check(command.message?.systemProperties?.messageId ?? '')
    await this.#end(command.transactionId, decision, TransactionSource.SOURCE_SERVER_CHECK)
  }

  async #end(transactionId: string | undefined, decision: Sent['decision'], source: number): Promise<void> {
    const resolution = decision && RESOLUTIONS[decision]
    await this.#link.call('EndTransaction', { topic: { name: 'Plain' }, transactionId, resolution, source })
  }
}
