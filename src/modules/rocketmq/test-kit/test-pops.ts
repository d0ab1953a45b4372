import { decodeMessages, type MessageExt } from '../../../protocol/message/message-codec.ts'
import { ORDER_REVIVE_QUEUE_ID } from '../../../protocol/message/pop-handle.ts'
import type { ModuleFixture } from '../../test-kit/module-fixture.ts'
import type { ChangedHandle, HeldMessage } from '../model/pop/pop-acks.ts'
import type { PopRequest, PopResult } from '../model/pop/pop-request.ts'
import type { PopWaiter } from '../model/pop/pop-requests.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'

/** A popped message that a test holds. */
export interface TestHeld extends HeldMessage {
  readonly body: string
  readonly message: MessageExt
}

/** A group that pops from one topic of a test broker. */
export class TestPops {
  readonly test: ModuleFixture
  readonly request: PopRequest

  constructor(test: ModuleFixture, request: Partial<PopRequest> = {}) {
    this.test = test
    this.request = {
      group: 'billing',
      topic: 'orders',
      queueId: -1,
      countMax: 32,
      invisibleMs: 10_000,
      isFromEnd: false,
      isOrdered: false,
      attemptId: undefined,
      expressionType: 'TAG',
      expression: '*',
      ...request,
    }
  }

  /**
   * Pops once.
   * @returns the delivered messages; undefined if the pop could not be recorded
   */
  async pop(request: Partial<PopRequest> = {}): Promise<TestHeld[] | undefined> {
    const { store } = this.test.broker
    const { pops } = this.test.broker.feature(rocketmqModel)
    const pop = pops.popper.begin({ ...this.request, ...request })
    let stored: boolean | undefined
    let result: PopResult
    for (;;) {
      const done = (_: PopResult, isStored: boolean): void => {
        stored = isStored
      }
      result = pops.pop(pop, done)
      while (result.isUnfinished) pops.pop(pop, done, result)
      if (!result.isLoading) break
      await store.reader.load()
    }
    await this.test.clock.settle()
    if (result.count === 0) return []
    return stored ? this.#heldOf(result, pop.request.isOrdered) : undefined
  }

  /** Pops once and returns the message bodies. */
  async bodies(request: Partial<PopRequest> = {}): Promise<string[]> {
    return ((await this.pop(request)) ?? []).map(({ body }) => body)
  }

  /**
   * Acknowledges a message.
   * @returns whether the acknowledgement is stored
   */
  async ack(message: HeldMessage): Promise<boolean | undefined> {
    let stored: boolean | undefined
    this.test.broker.feature(rocketmqModel).pops.acks.ack(message, (isStored) => {
      stored = isStored
    })
    await this.test.clock.settle()
    return stored
  }

  /**
   * Sets a new invisible time.
   * @returns the message with its new handle; undefined if the change could not be stored
   */
  async change<Held extends HeldMessage>(message: Held, invisibleMs: number): Promise<Held | undefined> {
    let changed: ChangedHandle | undefined
    this.test.broker.feature(rocketmqModel).pops.acks.changeInvisible(message, invisibleMs, (handle) => {
      changed = handle
    })
    await this.test.clock.settle()
    return changed && { ...message, popTimeMs: changed.popTimeMs, reviveQueueId: changed.reviveQueueId }
  }

  #heldOf(result: PopResult, isOrdered: boolean): TestHeld[] {
    const messages = result.bodies.flatMap((body) => decodeMessages(body))
    const places = result.queues.flatMap(({ queueId, queueOffsets, topic }) =>
      queueOffsets.map((queueOffset) => ({ topic, queueId, queueOffset })),
    )
    return messages.map((message, index) => ({
      group: this.request.group,
      ...(places[index] ?? { topic: '', queueId: -1, queueOffset: -1 }),
      popTimeMs: result.popTimeMs,
      reviveQueueId: isOrdered ? ORDER_REVIVE_QUEUE_ID : 0,
      body: message.body.toString(),
      message,
    }))
  }
}

/** A client that adds the outcome of its pop to `told`. */
export function waiterOf(id: number, told: string[]): PopWaiter {
  return {
    peer: { id, address: '10.0.0.1:1', isClosed: false, onWaitStart() {}, onWaitEnd() {} },
    permit: undefined,
    popped: ({ count }) => told.push(`${count} messages`),
    missed: () => told.push('none'),
    failed: ({ kind }) => told.push(kind),
  }
}
