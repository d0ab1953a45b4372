import { Ending } from '#ternmq/test/harness/test-end.ts'
import { Device } from './device.mjs'
import { Wire } from './wire.mjs'

/** Options of the check's one persistent session. */
export const PERSISTENT = { id: 'kept', clean: false, properties: { sessionExpiryInterval: 600 } }
export const RETAIN = { retain: true }

/** The clients of one check. Their topics and ids begin with its name, so checks can share a broker. */
export class Scene extends Ending {
  level = 5
  #clientCount = 0

  constructor(name, broker) {
    super()
    this.name = name
    this.broker = broker
    this.traits = broker.traits
  }

  topic(relative) {
    return `${this.name}/${relative}`
  }

  /** @param options those of mqtt.js, and `id` for a client id that the check uses again */
  connect(options) {
    const device = new Device(this.topic(''), this.#complete(options))
    this.after(() => device.drop())
    return device.connected()
  }

  async subscriber(filters, options) {
    const device = await this.connect(options)
    await device.subscribe(filters)
    return device
  }

  /** Publishes in order from a new client, and waits for the acknowledgements. */
  async publish(topic, payloads, options) {
    const device = await this.connect()
    for (const payload of [payloads].flat()) await device.publish(topic, payload, options)
    await device.end()
  }

  /** Returns a `Wire` with its `connack`. @param connectBytes replace the usual CONNECT */
  async wire(options, connectBytes) {
    const packet = this.#complete(options)
    const wire = new Wire(packet)
    this.after(() => wire.drop())
    if (connectBytes) wire.socket.write(connectBytes)
    else wire.send('connect', packet)
    wire.connack = await wire.next('connack')
    return wire
  }

  close() {
    return this.run()
  }

  #complete({ id = this.#clientCount++, will, ...options } = {}) {
    return {
      port: this.broker.port,
      protocolId: this.level === 3 ? 'MQIsdp' : 'MQTT',
      protocolVersion: this.level,
      clientId: `${this.name}-${id}`,
      ...(will && { will: { qos: 1, ...will, topic: this.topic(will.topic) } }),
      // mqtt.js changes the properties that it gets
      ...structuredClone(options),
    }
  }
}

/** Repeats checks for protocol levels: 3 is MQTT 3.1, and 4 is 3.1.1. */
export function atLevels(levels, checks) {
  const repeat = ([name, check]) =>
    levels.map((level) => [`${name}-${level}`, (scene) => check(Object.assign(scene, { level }))])
  return Object.fromEntries(Object.entries(checks).flatMap(repeat))
}

/** '0', '1' and so on. */
export function numbers(count) {
  return Array.from({ length: count }, (_, number) => `${number}`)
}
