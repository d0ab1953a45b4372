import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
// servers and the command line load them on demand, which would take real time
import '#ternmq/admin/cli/run-verb.ts'
import '#ternmq/modules/amqp/admin/commands/binding-verbs.ts'
import '#ternmq/modules/amqp/admin/commands/queue-verbs.ts'
import '#ternmq/admin/verbs/broker-verbs.ts'
import '#ternmq/admin/verbs/doctor-verb.ts'
import '#ternmq/admin/verbs/report-verbs.ts'
import '#ternmq/admin/verbs/topic-verbs.ts'
import '#ternmq/admin/verbs/upgrade-verb.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import '#ternmq/modules/amqp/amqp091/gateway-code.ts'
import '#ternmq/modules/kafka/gateway/gateway-code.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import '#ternmq/modules/mqtt/gateway/gateway-code.ts'
import { TestMqttClient, type TestPacket } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'
import { type CliRun, TestCli } from '../../harness/test-cli.ts'
import { NAMESRV } from '../kafka/fault-steps.ts'
import { KAFKA_PORT } from '../kafka/kafka-link.ts'
import type { Machine, World } from '../machine/machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { MQTT_PORT } from '../mqtt/devices.ts'
import { Caller } from './caller.ts'
import { JoinedGroups } from './joined-groups.ts'

const FLAGS = {
  kafkaListenPort: String(KAFKA_PORT),
  kafkaInitialRebalanceDelayMs: '0',
  mqttListenPort: String(MQTT_PORT),
  messageDelayLevel: '1s',
}

export interface Subscriber {
  readonly client: TestMqttClient
  readonly packets: TestPacket[]
  isClosed: boolean
}

/** Groups without users, with ports for Kafka and MQTT, and a machine for clients and commands. */
export class TestSite {
  readonly clock = new SimulationClock(1_795_000_000_000)
  readonly world: World
  readonly site: JoinedGroups
  readonly caller: Caller
  readonly cli: TestCli
  /** The texts of all warnings. */
  readonly warnings: string[] = []

  constructor() {
    const { clock } = this
    const random = new SeededRandom('test site')
    const log = { ...SILENT_LOG, warn: (_: object, text: string) => void this.warnings.push(text) }
    this.world = { clock, random, log, network: new SimulatedNetwork(clock, random.fork('network')) }
    this.site = new JoinedGroups(this.world, { flags: FLAGS })
    this.caller = new Caller(this.world, '10.0.1.20')
    this.cli = Object.assign(new TestCli({ namesrv: `${NAMESRV}:9876` }), { clock, host: this.caller.host })
  }

  async until(isSo: () => boolean, what: string, withinMs = 20_000): Promise<void> {
    for (const endMs = this.clock.monoMs() + withinMs; !isSo(); await this.clock.advance(200))
      assert(this.clock.monoMs() < endMs, `timeout while waiting until ${what}\n${this.site.state}`)
  }

  done<Result>(work: Promise<Result>): Promise<Result> {
    return this.clock.advanceUntilSettled(work, 120_000)
  }

  async run(words: string): Promise<CliRun> {
    let result: CliRun | undefined
    void this.cli.run(...words.split(' ')).then((run) => {
      result = run
    })
    // `doctor` also needs turns of the real event loop
    for (const endMs = this.clock.monoMs() + 120_000; !result; await setImmediate()) {
      assert(this.clock.monoMs() < endMs, `${words} does not end`)
      await this.clock.advance(50)
    }
    return result
  }

  /** Returns the rows of `doctor` with this subject, each as its finding and remedy. */
  async findings(what: RegExp): Promise<string[]> {
    const rows: Record<string, string>[] = JSON.parse((await this.run('doctor --read-only --json')).out)
    return rows.filter((row) => what.test(row.what ?? '')).map(({ finding, todo }) => `${finding}. ${todo}`)
  }

  async kafkaAt({ address }: Machine, port = KAFKA_PORT): Promise<TestKafkaClient> {
    return new TestKafkaClient(await this.done(this.caller.host.net.connect({ host: address, port }, 1000)))
  }

  /** Connects with MQTT 5, and waits for the SUBACK. */
  async subscribe({ address }: Machine, filter: string): Promise<Subscriber> {
    const connection = await this.done(this.caller.host.net.connect({ host: address, port: MQTT_PORT }, 1000))
    const subscriber: Subscriber = { client: new TestMqttClient(connection), packets: [], isClosed: false }
    const { client, packets } = subscriber
    client.onPacket = (packet) => void packets.push(packet)
    client.onClosed = () => {
      subscriber.isClosed = true
    }
    client.connect({ level: 5, clientId: `${address} ${filter}`, keepAliveSeconds: 0 })
    client.subscribe(filter)
    await this.until(() => packets.some(({ type }) => type === 'suback'), `${address} answers SUBSCRIBE`)
    return subscriber
  }
}
