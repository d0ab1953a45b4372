import { contentFrames } from '#ternmq/modules/amqp/amqp091/codec/message-frames.ts'
import { methodFrame } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { headWith } from '#ternmq/modules/amqp/amqp091/codec/properties.ts'
import type { MessageProperties } from '#ternmq/modules/amqp/model/types/message-format.ts'
import type { TestHeaders } from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import type { TestConnect } from '#ternmq/modules/mqtt/gateway/test-kit/client-packets.ts'
import { dial } from '../../../test/gateways/drivers/driver.ts'
import { ManagementClient } from '../../../test/harness/management-client.ts'
import { addressOf } from '../../peer/all-protocols.ts'
import { RawAmqp } from '../../peer/raw-amqp.ts'
import { RawMqtt } from '../../peer/raw-mqtt.ts'
import { RawStomp } from '../../peer/raw-stomp.ts'
import { Remoting } from '../../peer/remoting.ts'
import type { LoadRun } from '../load-run.ts'

export const SMALL = Buffer.alloc(20, 's')

export function times<Item>(length: number, itemOf: (index: number) => Item): Item[] {
  return Array.from({ length }, (_, index) => itemOf(index))
}

export function amqp(run: LoadRun): Promise<RawAmqp> {
  return run.keep(new RawAmqp(run.ports.amqp)).logIn()
}

export function mqtt(run: LoadRun, options?: TestConnect): Promise<RawMqtt> {
  return run.keep(new RawMqtt(run.ports.mqtt)).logIn(options)
}

export function stomp(run: LoadRun, headers?: TestHeaders): Promise<RawStomp> {
  return run.keep(new RawStomp(run.ports.stomp)).logIn(headers)
}

export async function kafka(run: LoadRun): Promise<TestKafkaClient> {
  return run.keep(new TestKafkaClient(await dial(addressOf(run.ports, 'kafka'))))
}

export async function remoting(run: LoadRun): Promise<Remoting> {
  return run.keep(await Remoting.open(run.ports.broker, 15_000))
}

/** Calls RabbitMQ's management API. @param line `METHOD PATH` */
export async function manage(run: LoadRun, line: string, content?: object): Promise<void> {
  const { body, status } = await new ManagementClient(run.ports.management).send(`guest ${line}`, content)
  if (status >= 300) throw new Error(`${status} ${JSON.stringify(body)}`)
}

/** The frames of a persistent message on channel 1. */
export function amqpMessage(
  route: { readonly exchange?: string; readonly routingKey?: string },
  body: Buffer = SMALL,
  properties: MessageProperties = {},
): Buffer {
  const head = headWith({ deliveryMode: 2, ...properties })
  return Buffer.concat([methodFrame(1, 'basic.publish', route), contentFrames(1, { head, body })])
}

/** Publishes copies of one message until the broker refuses. Returns their number. */
export function fill(run: LoadRun, client: RawAmqp, countMax: number, message: Buffer): Promise<number> {
  return run.grow('messages', { countMax, batch: 5000 }, (numbers) =>
    client.publish(numbers.map(() => message)),
  )
}

/** Waits until these clients together have received so many messages, or the broker has stopped delivering. */
export function receive(
  run: LoadRun,
  clients: readonly { readonly deliveredCount: number; readonly refusal: string | undefined }[],
  countMax: number,
): Promise<number> {
  return run.grow('deliveries', { countMax }, (numbers) =>
    run.until(() => {
      const refusal = clients.find((client) => client.refusal)?.refusal
      if (refusal) throw new Error(refusal)
      return clients.reduce((sum, client) => sum + client.deliveredCount, 0) > (numbers.at(-1) ?? 0)
    }),
  )
}
