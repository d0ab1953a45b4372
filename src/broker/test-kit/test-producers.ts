import { PLAIN_PULL, type PullRequest } from '../../modules/rocketmq/model/pull/message-puller.ts'
import { rocketmqModel } from '../../modules/rocketmq/model/rocketmq-model.ts'
import type { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { decodeMessages, type MessageExt } from '../../protocol/message/message-codec.ts'
import {
  PRODUCER_MARK_BYTES_MAX,
  type ProducerBatch,
  ProducerMarkWriter,
} from '../../protocol/message/producer-mark.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { AppendOutcome } from '../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { BatchVerdict } from '../topics/producers/producer-state.ts'

export const TEST_TOPIC = 'orders'

/** A batch whose body and key of each record are `producerId:sequence`, unless it has `bodies`. */
export type TestBatch = Partial<ProducerBatch> & {
  readonly queueId?: number
  readonly bodies?: readonly string[]
  /** Number of records after which the appends end, as at a crash. */
  readonly cutAfter?: number
}

/** Kafka producers and a RocketMQ consumer of one topic of a test broker, without gateways. */
export class TestProducers {
  readonly test: ModuleFixture

  constructor(test: ModuleFixture) {
    this.test = test
  }

  queue(queueId = 0): ConsumeQueue {
    const { store } = this.test.broker
    return store.queues.queue(store.topic(TEST_TOPIC), queueId)
  }

  /**
   * Checks a batch and appends it within the current turn.
   * @throws MqError as `MessageStore.append`
   */
  put(given: TestBatch = {}, onOutcome?: (outcome: AppendOutcome) => void): BatchVerdict {
    const { producers, store } = this.test.broker
    const count = given.bodies?.length ?? 1
    const batch = { producerId: 1, epoch: 0, firstSequence: 0, count, isTransactional: false, ...given }
    const queue = this.queue(given.queueId)
    const verdict = producers.check(queue, batch)
    if (verdict.kind === 'duplicate') void producers.whenConfirmed(queue, verdict.endOffset).then(onOutcome)
    if (verdict.kind !== 'new' && verdict.kind !== 'rest') return verdict
    const [offset, storedCount] = [queue.nextOffset, verdict.kind === 'rest' ? verdict.storedCount : 0]
    const waiter = onOutcome && { appended: onOutcome }
    store.reserve(batch.count * 200)
    for (let index = storedCount; index < (given.cutAfter ?? batch.count); index++)
      store.append(this.#draftOf(queue, batch, index), index === batch.count - 1 ? waiter : undefined, 0)
    producers.recordAppend(queue, batch, offset, storedCount)
    return verdict
  }

  /** Like `put`, and ends the turn. */
  async send(batch: TestBatch = {}): Promise<BatchVerdict> {
    const verdict = this.put(batch)
    await this.test.clock.settle()
    return verdict
  }

  /** Sends the next records of a producer's transaction. */
  async sendOpen(producerId: number, ...bodies: string[]): Promise<void> {
    const known = this.test.broker.producers.producersOf(this.queue())
    const { epoch = 0, nextSequence = 0 } = known.find((each) => each.producerId === producerId) ?? {}
    await this.send({
      producerId,
      epoch,
      firstSequence: Math.max(nextSequence, 0),
      isTransactional: true,
      bodies,
    })
  }

  /** Ends a transaction in queue 0. */
  async end(producerId: number, result: 'commit' | 'abort', epoch = 0): Promise<AppendOutcome> {
    const marker = { producerId, epoch, isCommit: result === 'commit' }
    const written = this.test.broker.producers.writeMarkers([{ topic: TEST_TOPIC, queueId: 0 }], marker)
    return this.test.clock.advanceUntilSettled(written, 1000)
  }

  pullRequest(queueOffset: number, more: Partial<PullRequest> = {}): PullRequest {
    const place = { connectionId: 1, group: 'billing', topic: TEST_TOPIC, queueId: 0, queueOffset }
    const filter = { hasSubscription: true, subscription: '*', expressionType: 'TAG' }
    return { ...PLAIN_PULL, ...place, ...filter, countMax: 32, bytesMax: 1_000_000, ...more }
  }

  /** Pulls all that a RocketMQ consumer gets from a queue now. */
  async pullAll(more: Partial<PullRequest> = {}): Promise<MessageExt[]> {
    const { store } = this.test.broker
    const { puller } = this.test.broker.feature(rocketmqModel)
    const { reader } = store
    const pull = puller.begin(this.pullRequest(this.queue(more.queueId).localStart, more))
    const found: MessageExt[] = []
    for (;;) {
      const status = puller.read(pull)
      if (status !== 'FOUND' && status !== 'loading' && status !== 'NO_MATCHED_MESSAGE') return found
      const bytes = Buffer.alloc(reader.slices.bytes)
      reader.slices.copyTo(bytes, 0)
      for (const message of decodeMessages(bytes)) found.push(message)
      pull.queueOffset = reader.nextBeginOffset
      if (status === 'loading') await reader.load()
    }
  }

  async bodies(more: Partial<PullRequest> = {}): Promise<string[]> {
    return (await this.pullAll(more)).map(({ body }) => body.toString())
  }

  #draftOf(queue: ConsumeQueue, batch: ProducerBatch & TestBatch, index: number): MessageDraft {
    const { sender, store } = this.test.broker
    const { keyHash, topicBytes } = store.topic(TEST_TOPIC)
    const text = batch.bodies?.[index] ?? `${batch.producerId}:${batch.firstSequence + index}`
    const draft = new MessageDraft()
    const [marks, scan] = [new ProducerMarkWriter(), new PropertyScan()]
    draft.queue = queue
    draft.topic = topicBytes
    draft.bornHost = sender.storeHost
    draft.storeHost = sender.storeHost
    draft.body = Buffer.from(text)
    draft.bodyEnd = draft.body.length
    draft.properties = Buffer.alloc(PRODUCER_MARK_BYTES_MAX + text.length + 6)
    marks.begin(batch)
    draft.propertiesEnd = marks.put(
      draft.properties,
      draft.properties.write(`KEYS\u0001${text}\u0002`),
      index,
    )
    scan.read(draft.properties, 0, draft.propertiesEnd)
    draft.keys.collect(keyHash, scan)
    return draft
  }
}
