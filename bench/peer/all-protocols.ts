import { amqp } from '../../test/gateways/drivers/amqp.ts'
import { amqp10 } from '../../test/gateways/drivers/amqp10.ts'
import type { Driver } from '../../test/gateways/drivers/driver.ts'
import { grpc } from '../../test/gateways/drivers/grpc.ts'
import { kafka } from '../../test/gateways/drivers/kafka.ts'
import { mqtt } from '../../test/gateways/drivers/mqtt.ts'
import { openwire } from '../../test/gateways/drivers/openwire.ts'
import { rocketmq } from '../../test/gateways/drivers/rocketmq.ts'
import { stomp } from '../../test/gateways/drivers/stomp.ts'
import type { Settings } from '../../test/harness/broker-process.ts'
import { freePorts, type Ports } from '../../test/harness/free-ports.ts'

export const DRIVERS: readonly Driver[] = [rocketmq, grpc, kafka, amqp, mqtt, stomp, openwire, amqp10]

/** The ports of a broker that serves all protocols. */
export interface AllPorts extends Ports {
  readonly rocketmq: number
  readonly amqp: number
  readonly amqp10: number
  readonly management: number
  readonly mqtt: number
  readonly stomp: number
  readonly openwire: number
}

export async function allPorts(given?: Ports): Promise<AllPorts> {
  const ports = given ?? (await freePorts())
  const { broker: amqp, grpc: management, http: mqtt, kafka: stomp, spare: openwire } = await freePorts()
  return { ...ports, rocketmq: ports.broker, amqp, amqp10: amqp, management, mqtt, stomp, openwire }
}

/** The settings for the ports that `BrokerProcess` does not open by itself. */
export function portSettings(ports: AllPorts): Settings {
  return {
    kafkaListenPort: ports.kafka,
    amqpListenPort: ports.amqp,
    amqpManagementPort: ports.management,
    mqttListenPort: ports.mqtt,
    stompListenPort: ports.stomp,
    openwireListenPort: ports.openwire,
  }
}

export function addressOf(ports: AllPorts, protocol: string): string {
  const port = Object.entries(ports).find(([name]) => name === protocol)?.[1]
  if (port === undefined) throw new RangeError(`there is no port for ${protocol}`)
  return `127.0.0.1:${port}`
}
