import { randomUUID } from 'node:crypto'
import type { Net } from '#ternmq/base/host.ts'
import type { Destination } from '#ternmq/modules/amqp/model/jms-message/destination.ts'
import { DESTINATION_INFO, MESSAGE_PULL, REMOVE_INFO } from '#ternmq/modules/amqp/openwire/codec/commands.ts'
import { TestOpenWireClient } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import { CLOSED, type Client, closed, type Driver, dial, Refused, WAIT_MS } from './driver.ts'

const DELAYED = 'delayed'
const DENIED = 'refused java.lang.SecurityException'
const RESPONSE = /^(ok|refused)/

/** A durable subscription with a connection of its own stands for all groups of a topic. */
export const openwire = {
  protocol: 'openwire',
  usesQueues: true,
  creation: { request: 'queue.declare', isChange: true },
  codes: { noPermission: DENIED, deletedUser: DENIED, quota: DELAYED },

  async connect(address, user?, net?: Net): Promise<Client> {
    const open = async (id: string): Promise<TestOpenWireClient> => {
      const client = new TestOpenWireClient(await dial(address, net).catch(closed), id)
      client.greet()
      client.logIn({ user: user?.accessKey, password: user?.secretKey })
      await next(client, RESPONSE)
      return client
    }
    const [sender, subscribers] = [await open(randomUUID()), new Map<string, TestOpenWireClient>()]
    const subscribed = async (topic: string): Promise<TestOpenWireClient> => {
      const known = subscribers.get(topic)
      const client = known && !known.isClosed ? known : await open(`${user?.accessKey}-${topic}`)
      subscribers.set(topic, client)
      client.command(REMOVE_INFO, { id: { consumer: client.id } })
      client.consume(topic, { ...about(topic), subscription: 'all', prefetch: 0 })
      await next(client, RESPONSE)
      return client
    }
    return {
      createTopic(name) {
        sender.command(DESTINATION_INFO, { destinations: [{ kind: 'queue', name }], needsResponse: true })
        return next(sender, RESPONSE)
      },
      async send(topic, text, waitMs) {
        // the send must show its own refusal
        if (!subscribers.has(topic)) await Promise.allSettled([subscribed(topic)])
        sender.send(topic, text, about(topic))
        await next(sender, RESPONSE, waitMs)
      },
      async receive(_, topic) {
        const client = await subscribed(topic)
        client.command(MESSAGE_PULL, { consumerId: client.id })
        await next(client, /^got/)
        const messages = client.messages.splice(0)
        const ack = (): Promise<void> => {
          client.ack(messages, about(topic))
          return next(client, RESPONSE)
        }
        return { text: String(messages[0]?.content), ack }
      },
      async close() {
        for (const { connection } of [sender, ...subscribers.values()]) connection.destroy()
      },
    }
  },
} satisfies Driver

function about(name: string): { destinations: Destination[]; needsResponse: boolean } {
  return { destinations: [{ kind: 'topic', name }], needsResponse: true }
}

/** Takes the first matching event. */
async function next(client: TestOpenWireClient, pattern: RegExp, waitMs = WAIT_MS): Promise<void> {
  const find = (): number => client.events.findIndex((each) => pattern.test(each))
  await new Promise<void>((resolve) => {
    setTimeout(resolve, waitMs).unref()
    client.onEvent = () => {
      if (find() >= 0 || client.isClosed) resolve()
    }
    client.onEvent()
  })
  if (find() < 0) throw new Refused(client.isClosed ? CLOSED : DELAYED)
  const [event] = client.events.splice(find(), 1)
  if (event?.startsWith('refused')) throw new Refused(event)
}
