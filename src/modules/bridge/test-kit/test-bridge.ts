import type { TestContext } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { QueueMessage } from '../../../broker/queues/model/queue-message.ts'
import { textOf } from '../../../broker/test-kit/test-queues.ts'
import { TestReclaim } from '../../../broker/test-kit/test-reclaim.ts'
import type { Outcome } from '../../../store/test-kit/test-crash.ts'
import { type Actor, OPERATOR } from '../../amqp/model/types/clients.ts'
import type { MessageProperties } from '../../amqp/model/types/message-format.ts'
import { TestHosts, testMessage } from '../../amqp/test-kit/test-hosts.ts'

/** A user without permissions for topics. */
export const STRANGER: Actor = {
  ...OPERATOR,
  checkTopic(topic, action) {
    throw new MqError('noPermission', `no ${action} for ${topic}`)
  },
}

/** Virtual hosts on a small disk, in a broker that can crash. */
export class TestBridge extends TestHosts {
  run: TestReclaim

  constructor(t: TestContext, options: ConstructorParameters<typeof TestReclaim>[0] = {}) {
    const run = new TestReclaim({ fileBytes: 262_144, ...options })
    super(t, run.test)
    this.run = run
  }

  get broker(): Broker {
    return this.fixture.broker
  }

  send(
    exchange: string,
    key: string,
    body: string,
    properties?: MessageProperties,
    actor = OPERATOR,
  ): number {
    const message = testMessage(exchange, [key], properties)
    message.setBody(Buffer.from(body))
    return this.host.publisher.publish(message, actor)
  }

  /** Declares a queue, and binds it to `amq.topic`. */
  subscribe(name: string, key: string, actor = OPERATOR): void {
    this.queue(name)
    this.host.bindings.add(
      { source: 'amq.topic', kind: 'queue', destination: name, key, arguments: {} },
      actor,
    )
  }

  async messages(name: string): Promise<QueueMessage[]> {
    await this.pass(0)
    const all = { skip: 0, countMax: 1e9, bytesMax: 1e9 }
    const browsing = this.broker.queues.browse(this.host.queues.get(name, OPERATOR), all)
    return (await this.fixture.clock.advanceUntilSettled(browsing, 1000)).map(({ message }) => message)
  }

  async bodies(name: string): Promise<string[]> {
    return (await this.messages(name)).map(textOf)
  }

  /** How often the first log file has a text. */
  copiesOf(text: string): number {
    const { files } = this.run.store.log
    const file = Buffer.alloc(files.fileBytes)
    files.readRawSync(file, 0)
    return file.toString('latin1').split(text).length - 1
  }

  crash(outcome: Outcome = 'kill', stoppedMs = 0): Promise<void> {
    this.run = this.run.after(outcome, stoppedMs)
    return this.continueWith(this.run.test)
  }
}
