import { FIRST_FAILURE_CODE, REASONS } from '#ternmq/modules/mqtt/gateway/codec/mqtt-error.ts'
import type { TestConnect } from '#ternmq/modules/mqtt/gateway/test-kit/client-packets.ts'
import { TestMqttClient, type TestPacket } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'
import { CLOSED, closed, type Driver, dial, Refused, WAIT_MS } from './driver.ts'

const DELAYED = 'delayed'

/** A persistent session with a connection of its own stands for all groups of a topic. */
export const mqtt: Driver = {
  protocol: 'mqtt',
  usesQueues: true,
  codes: { noPermission: REASONS.notAuthorized, deletedUser: REASONS.notAuthorized, quota: DELAYED },

  async connect(address, user) {
    const open = async (options: TestConnect): Promise<TestMqttClient> => {
      const client = new TestMqttClient(await dial(address).catch(closed))
      client.connect({ ...options, ...(user && { login: [user.accessKey, user.secretKey] }) })
      await next(client, 'connack')
      return client
    }
    const subscribed = async (topic: string): Promise<TestMqttClient> => {
      const properties = { sessionExpiry: 3600, receiveMaximum: 1 }
      const client = await open({ clientId: `${user?.accessKey}-${topic}`, isCleanStart: false, properties })
      sessions.set(topic, client)
      client.subscribe(topic, 1)
      await next(client, 'suback')
      return client
    }
    const [sender, sessions] = [await open({}), new Map<string, TestMqttClient>()]
    return {
      async send(topic, payload, waitMs) {
        // the publish must show its own refusal
        if (!sessions.has(topic)) await Promise.allSettled([subscribed(topic).then(leave)])
        sender.publish({ topic, payload, qos: 1 })
        await next(sender, 'puback', waitMs)
      },
      async receive(_, topic) {
        const known = sessions.get(topic)
        const client = known && !known.isClosed ? known : await subscribed(topic)
        const { packetId, payload } = await next(client, 'publish')
        // only a later reply shows that an acknowledgement is stored
        const ack = async (): Promise<void> => {
          client.ack('puback', packetId)
          client.unsubscribe('nothing')
          await next(client, 'unsuback')
        }
        return { text: String(payload), ack }
      },
      async close() {
        for (const { connection } of [sender, ...sessions.values()]) connection.destroy()
      },
    }
  },
}

/** Takes the first packet of a type. A refusal also fails all later calls, unless it is a PUBACK. */
async function next(client: TestMqttClient, type: TestPacket['type'], waitMs = WAIT_MS): Promise<TestPacket> {
  const { packets } = client
  const find = () => packets.find(isRefusal) ?? packets.find((each) => each.type === type)
  await new Promise<void>((resolve) => {
    const check = (): void => {
      if (find() || client.isClosed) resolve()
    }
    setTimeout(resolve, waitMs).unref()
    client.onClosed = check
    client.onPacket = (packet) => {
      packets.push(packet)
      check()
    }
    check()
  })
  const found = find()
  if (!found) throw new Refused(client.isClosed ? CLOSED : DELAYED)
  if (found.type === 'puback' || !isRefusal(found)) packets.splice(packets.indexOf(found), 1)
  if (isRefusal(found)) throw new Refused(found.type === 'suback' ? REASONS.notAuthorized : found.codes[0])
  return found
}

function leave(client: TestMqttClient): Promise<void> {
  return new Promise((resolve) => {
    client.onClosed = resolve
    client.send('disconnect')
  })
}

function isRefusal({ codes }: TestPacket): boolean {
  return codes.some((code) => code >= FIRST_FAILURE_CODE)
}
