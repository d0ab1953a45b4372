import { type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import { closed, type Driver, Refused, WAIT_MS } from './driver.ts'

const DELAYED = 'delayed'

/** Sends through `amq.topic`. A queue with the name of the topic stands for all groups. */
export const amqp: Driver = {
  protocol: 'amqp',
  usesQueues: true,
  codes: { noPermission: 403, deletedUser: 320, quota: DELAYED },
  creation: { request: 'queue.declare', isChange: true },

  async connect(address, user) {
    const end = new AbortController()
    const options = { noDelay: true, signal: end.signal }
    const login = user ? `${user.accessKey}:${user.secretKey}@` : ''
    const connection = await connect(`amqp://${login}${address}`, options).catch(closed)
    const ended = new Promise<Refused>((resolve) => {
      const refuse = (error: unknown): void => resolve(refusalOf(error))
      connection.on('error', refuse).on('close', refuse)
    })
    /** A call fails only with its channel or its connection, whose events have the code. */
    const settled = <Result>(call: () => Promise<Result>, channel?: ConfirmChannel): Promise<Result> =>
      new Promise((resolve, reject) => {
        channel?.on('error', (error) => reject(refusalOf(error)))
        void ended.then(reject)
        void Promise.resolve()
          .then(call)
          .then(resolve, () => undefined)
      })
    const declared = async (queue: string): Promise<ConfirmChannel> => {
      const channel = await settled(() => connection.createConfirmChannel())
      await settled(() => channel.assertQueue(queue), channel)
      return channel
    }
    const senders = new Map<string, ConfirmChannel>()
    const bound = async (topic: string): Promise<ConfirmChannel> => {
      const channel = await declared(topic)
      await settled(() => channel.bindQueue(topic, 'amq.topic', topic), channel)
      return channel
    }
    return {
      createTopic: async (topic) => void (await declared(topic)),
      async send(topic, text, waitMs = WAIT_MS) {
        const channel = senders.get(topic) ?? (await bound(topic))
        senders.set(topic, channel)
        const publish = (): Promise<boolean> =>
          new Promise((resolve) => {
            setTimeout(resolve, waitMs, false).unref()
            channel.publish('amq.topic', topic, Buffer.from(text), {}, (error) => error || resolve(true))
          })
        if (!(await settled(publish, channel))) throw new Refused(DELAYED)
      },
      async receive(_, topic) {
        const channel = await bound(topic)
        const message = await settled(() => firstOf(channel, topic), channel)
        // only a later reply shows that an acknowledgement is stored
        const ack = async (): Promise<void> => {
          channel.ack(message)
          await channel.checkQueue(topic)
        }
        return { text: String(message.content), ack: () => settled(ack, channel) }
      },
      close: async () => end.abort(),
    }
  },
}

async function firstOf(channel: ConfirmChannel, queue: string): Promise<ConsumeMessage> {
  await channel.prefetch(1)
  const message = await new Promise<ConsumeMessage>((resolve, reject) => {
    channel.consume(queue, (each) => each && resolve(each)).catch(reject)
  })
  await channel.cancel(message.fields.consumerTag)
  return message
}

function refusalOf(error: unknown): Refused {
  const code = error instanceof Error && 'code' in error ? error.code : undefined
  return new Refused(typeof code === 'number' ? code : undefined, error)
}
