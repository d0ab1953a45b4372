import type { EventEmitter } from 'node:events'
import { connect } from 'node:net'
import rhea, { type EventContext, type Receiver, type Sender } from 'rhea'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { type Driver, Refused, WAIT_MS } from './driver.ts'

const DELAYED = 'delayed'

/** Sends to topics. A shared durable subscription with the name of the topic stands for all groups. */
export const amqp10: Driver = {
  protocol: 'amqp10',
  port: 'amqp',
  usesQueues: true,
  creation: { request: 'queue.declare', isChange: true },
  codes: {
    noPermission: 'amqp:unauthorized-access',
    deletedUser: 'amqp:unauthorized-access',
    quota: DELAYED,
  },

  async connect(address, user) {
    const end = new AbortController()
    const endpoint = endpointOf(address)
    const connection = rhea.create_container().connect({
      ...{ ...endpoint, reconnect: false },
      ...(user && { username: user.accessKey, password: user.secretKey }),
      connection_details: () => ({
        ...endpoint,
        connect: (_port: number, _host: string, _: unknown, done: () => void) =>
          connect({ ...endpoint, signal: end.signal }, done),
      }),
    })
    const ended = new Promise((resolve) =>
      connection.on('connection_error', resolve).on('disconnected', resolve),
    )
    const next = (source: EventEmitter, event: string): Promise<EventContext> =>
      new Promise((resolve, reject) => {
        const refuse = ({ delivery, receiver, sender }: Partial<EventContext>): void =>
          reject(new Refused((delivery?.remote_state ?? receiver ?? sender ?? connection).error?.condition))
        source
          .once(event, resolve)
          .on('rejected', refuse)
          .on('sender_error', refuse)
          .on('receiver_error', refuse)
        void ended.then(() => refuse({}))
      })
    const senders = new Map<string, Sender>()
    const subscribed = async (name: string): Promise<Receiver> => {
      const source = { address: name, durable: 2, capabilities: ['topic', 'shared', 'global'] }
      const receiver = connection.open_receiver({
        name: `${name}|${rhea.generate_uuid()}`,
        source,
        credit_window: 0,
        autoaccept: false,
        rcv_settle_mode: 1,
      })
      // a refused link is attached too, but without a source
      await next(
        receiver.on('receiver_open', () => receiver.source?.address && receiver.emit('usable')),
        'usable',
      )
      return receiver
    }
    await next(connection, 'connection_open')
    return {
      createTopic: async (name) => void (await next(connection.open_sender(`queue://${name}`), 'sendable')),
      async send(topic, body, waitMs = WAIT_MS) {
        if (!senders.has(topic)) await subscribed(topic)
        const sender = senders.get(topic) ?? connection.open_sender(`topic://${topic}`)
        if (!senders.has(topic)) await next(sender, 'sendable')
        senders.set(topic, sender.setMaxListeners(0))
        sender.send({ body })
        const late = new Promise((resolve) => setTimeout(resolve, waitMs).unref())
        if (!(await Promise.race([next(sender, 'accepted'), late]))) throw new Refused(DELAYED)
      },
      async receive(_, topic) {
        const receiver = await subscribed(topic)
        receiver.add_credit(1)
        const { delivery, message } = await next(receiver, 'message')
        const ack = async (): Promise<void> => {
          delivery?.accept()
          await next(receiver, 'settled')
        }
        return { ack, text: String(message?.body.content ?? message?.body) }
      },
      close: async () => end.abort(),
    }
  },
}
