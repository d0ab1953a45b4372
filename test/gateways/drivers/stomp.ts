import { EventEmitter, once } from 'node:events'
import {
  type TestFrame,
  type TestHeaders,
  TestStompClient,
} from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import { CLOSED, closed, type Driver, dial, Refused, WAIT_MS } from './driver.ts'

const DELAYED = 'delayed'

/** A durable subscription stands for all groups of a topic. A refusal ends the connection, so the next call opens another. */
export const stomp: Driver = {
  protocol: 'stomp',
  usesQueues: true,
  creation: { request: 'queue.declare', isChange: true },
  codes: { noPermission: 'security', deletedUser: 'security', quota: DELAYED },

  async connect(address, user) {
    const open = async (): Promise<Link> => {
      const opened = new Link(await dial(address).catch(closed))
      opened.send('CONNECT', { 'accept-version': '1.2', login: user?.accessKey, passcode: user?.secretKey })
      await opened.next(({ command }) => command === 'CONNECTED')
      return opened
    }
    const subscribe = async (topic: string): Promise<void> => {
      if (link.isRefused) link = await open()
      if (link.topics.has(topic)) return
      link.topics.add(topic)
      await link.ask('SUBSCRIBE', {
        ...{ id: topic, destination: `/topic/${topic}`, ack: 'client-individual', 'prefetch-count': 1 },
        ...{ durable: 'true', 'auto-delete': 'false', 'x-queue-name': `${user?.accessKey}-${topic}` },
      })
    }
    const create = async (topic: string): Promise<void> => {
      created.add(topic)
      await subscribe(topic)
      link.topics.delete(topic)
      await link.ask('UNSUBSCRIBE', { id: topic })
      while (link.takeFrame(({ headers }) => headers.subscription === topic));
    }
    const created = new Set<string>()
    let link = await open()
    return {
      createTopic: (name) => link.ask('SUBSCRIBE', { id: `queue ${name}`, destination: `/queue/${name}` }),
      async send(topic, text, waitMs) {
        // SEND must show its own refusal
        if (!created.has(topic) && !link.topics.has(topic)) await Promise.allSettled([create(topic)])
        if (link.isRefused) link = await open()
        await link.ask('SEND', { destination: `/topic/${topic}`, persistent: 'true' }, text, waitMs)
      },
      async receive(_, topic) {
        await subscribe(topic)
        const { body, headers } = await link.next((frame) => frame.headers.subscription === topic)
        return { text: String(body), ack: () => link.ask('ACK', { id: headers.ack }) }
      },
      close: async () => link.connection.destroy(),
    }
  },
}

class Link extends TestStompClient {
  readonly topics = new Set<string>()
  readonly #changes = new EventEmitter().setMaxListeners(0)
  #receipts = 0
  override onChange = (): void => void this.#changes.emit('change')

  /** The broker also ends the connections of a deleted user by itself. */
  get isRefused(): boolean {
    const { message = '', reason } = this.frames.at(-1)?.headers ?? {}
    return reason === 'security' || message.includes('is deleted')
  }

  async ask(command: string, headers: TestHeaders, body = '', waitMs = WAIT_MS): Promise<void> {
    const receipt = String(++this.#receipts)
    this.send(command, { ...headers, receipt }, body)
    await this.next((frame) => frame.command === 'RECEIPT' && frame.headers['receipt-id'] === receipt, waitMs)
  }

  takeFrame(isWanted: (frame: TestFrame) => boolean): TestFrame | undefined {
    const at = this.frames.findIndex(isWanted)
    return at < 0 ? undefined : this.frames.splice(at, 1)[0]
  }

  async next(isWanted: (frame: TestFrame) => boolean, waitMs = WAIT_MS): Promise<TestFrame> {
    for (const signal = AbortSignal.timeout(waitMs); ; ) {
      const found = this.takeFrame(isWanted)
      if (found) return found
      if (this.isClosed) throw new Refused(this.isRefused ? 'security' : CLOSED, this.frames.at(-1)?.body)
      await once(this.#changes, 'change', { signal }).catch((error) =>
        Promise.reject(new Refused(DELAYED, error)),
      )
    }
  }
}
