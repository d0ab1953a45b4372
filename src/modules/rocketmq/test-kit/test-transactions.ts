import assert from 'node:assert/strict'
import { type ErrorKind, MqError } from '../../../base/errors.ts'
import type { HeapBudget } from '../../../base/heap-budget.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import type { BrokerSettings } from '../../../broker/broker-settings.ts'
import { silentChannel } from '../../../broker/test-kit/broker-fixture.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { StoreSettings } from '../../../store/store-settings.ts'
import { TEST_START_MS, testHost } from '../../../store/test-kit/test-store.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'
import type { EndRequest } from '../model/transaction/half-messages.ts'

/** Identifies a half message, as in the response to its producer. */
export interface Half {
  readonly physicalOffset: number
  readonly queueOffset: number
}

interface TestOptions {
  readonly settings?: Partial<BrokerSettings>
  readonly store?: Partial<StoreSettings>
  readonly heapBudget?: HeapBudget
  /** See `Host.bootId`. */
  readonly bootId?: string | undefined
}

/** A check, and the connection that received it. */
export interface TransactionCheck {
  readonly connectionId: number
  readonly message: MessageExt
}

export const TX_GROUP = 'tx-group'

/** A broker with producers of transactions. */
export class TestTransactions {
  readonly test: ModuleFixture
  readonly disk: FaultyDisk
  /** Checks that producers have received. */
  readonly checks: TransactionCheck[] = []
  readonly #options: TestOptions
  readonly #groups: [group: string, connectionId: number][] = []

  private constructor(disk: FaultyDisk, clock: VirtualClock, options: TestOptions) {
    this.disk = disk
    this.#options = options
    const { bootId, ...parts } = options
    this.test = ModuleFixture.open({ host: { ...testHost(disk, clock), bootId }, ...parts })
    this.test.channelOf = (connectionId) => ({
      ...silentChannel,
      // copies the message, because its memory is reused
      checkTransaction: (message) =>
        this.checks.push({ connectionId, message: { ...message, body: Buffer.from(message.body) } }),
    })
  }

  /** Opens a broker with the topic `orders`, which has two queues, and one client of the group. */
  static open(options: TestOptions = {}): TestTransactions {
    const clock = new VirtualClock(TEST_START_MS)
    const tx = new TestTransactions(new FaultyDisk({ clock }), clock, options)
    tx.test.topic('orders', 2)
    tx.produce(TX_GROUP, 2)
    return tx
  }

  /** Restarts the broker after kill -9: the disk has only what was written to the kernel. Producers reconnect. */
  killed(laterMs = 0): TestTransactions {
    const clock = new VirtualClock(this.test.clock.nowMs() + laterMs)
    const tx = new TestTransactions(this.disk.afterProcessKill(), clock, this.#options)
    // the topic may be newer than the content of the disk
    tx.test.topic('orders', 2)
    tx.produce(TX_GROUP, 2)
    return tx
  }

  /** Restarts the broker after a clean stop. Producers reconnect. */
  async restarted(): Promise<TestTransactions> {
    await this.test.close()
    return this.killed()
  }

  /** Restarts the broker after it was closed, on the same machine. Producers do not reconnect. */
  again(): TestTransactions {
    return new TestTransactions(this.disk, this.test.clock, this.#options)
  }

  /** Sends a transactional message to queue 1 of `orders`. */
  async prepare(
    body: string,
    properties: Readonly<Record<string, string>> = {},
    clientAheadMs = 0,
  ): Promise<Half> {
    const sent = { TRAN_MSG: 'true', PGROUP: TX_GROUP, UNIQ_KEY: `key-${body}`, ...properties }
    const queueOffset = this.halfCount
    const physicalOffset = await this.test.send({
      topic: 'orders',
      queueId: 1,
      body,
      sysFlag: 4,
      properties: sent,
      clientAheadMs,
    })
    return { physicalOffset, queueOffset }
  }

  /**
   * Requests the end of a transaction within the current turn.
   * @returns 'ok' or the kind of the error
   */
  request(
    half: Half,
    ending: EndRequest['ending'],
    more: Partial<EndRequest> = {},
  ): Promise<'ok' | ErrorKind> {
    const request = { group: TX_GROUP, ...half, ending, isFromCheck: false, ...more }
    return new Promise((resolve, reject) => {
      try {
        this.test.broker
          .feature(rocketmqModel)
          .transactions.end(request, (error) => resolve(error?.kind ?? 'ok'))
      } catch (error) {
        if (error instanceof MqError) resolve(error.kind)
        else reject(error)
      }
    })
  }

  async end(half: Half, ending: EndRequest['ending'], more?: Partial<EndRequest>): Promise<'ok' | ErrorKind> {
    const response = this.request(half, ending, more)
    await this.test.clock.settle()
    return response
  }

  commit(half: Half, more?: Partial<EndRequest>): Promise<'ok' | ErrorKind> {
    return this.end(half, 'COMMITTED', more)
  }

  rollBack(half: Half, more?: Partial<EndRequest>): Promise<'ok' | ErrorKind> {
    return this.end(half, 'ROLLED_BACK', more)
  }

  /** Runs rounds of checks, while producers send heartbeats. */
  async rounds(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      for (const group of this.#groups) this.test.produce(...group)
      await this.test.clock.advance(this.test.broker.settings.transactionCheckInterval)
    }
  }

  /** Connects a client of a group, which sends heartbeats. */
  produce(group: string, connectionId: number): void {
    this.#groups.push([group, connectionId])
    this.test.produce(group, connectionId)
  }

  /** Returns the half message of a check. */
  checked(index: number): Half {
    const check = this.checks[index]
    assert.ok(check, `there was no check ${index}`)
    return { physicalOffset: check.message.commitLogOffset, queueOffset: check.message.queueOffset }
  }

  /** Number of messages in the half queue, including copies. */
  get halfCount(): number {
    return this.test.broker.store.queues.existing(SystemTopic.TRANS_HALF, 0)?.maxOffset ?? 0
  }

  /** Returns the messages that consumers receive. */
  bodies(): Promise<string[]> {
    return this.test.bodies('orders', 1)
  }

  async parked(): Promise<string[]> {
    return this.test.bodies(SystemTopic.TRANS_CHECK_MAX_TIME)
  }

  /** Returns the bodies of the op messages. */
  ops(): Promise<string[]> {
    return this.test.bodies(SystemTopic.TRANS_OP_HALF)
  }

  async close(): Promise<void> {
    await this.test.close()
  }
}
