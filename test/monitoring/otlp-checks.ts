import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { freePorts } from '../harness/free-ports.ts'
import type { TestEnd } from '../harness/test-end.ts'
import { type Checks, eventually, outputOf, PROJECT_DIR } from './check.ts'
import { type Scene, TOKEN } from './scene.ts'

const PACKAGES = ['grpcio==1.85.1', 'opentelemetry-proto==1.45.2']
const PACKAGES_DIR = join(PROJECT_DIR, 'test/monitoring/target')

/** A line of receiver.py. */
interface Point {
  readonly transport: 'grpc' | 'http'
  readonly authorization: string
  readonly instance: string
  readonly scope: string
  readonly name: string
  readonly unit: string
  readonly kind: 'gauge' | 'cumulative' | 'delta'
  readonly attributes: Readonly<Record<string, unknown>>
  readonly value: number
}

/** An OTLP receiver made of gRPC's and OpenTelemetry's own packages for Python. */
export class Receiver {
  readonly targets: { readonly grpc: string; readonly http: string }
  readonly #ports: readonly string[]
  readonly #ending: TestEnd
  readonly #points = new Map<string, Point>()

  /** Installs its packages. It does not listen yet. */
  static async prepare(ending: TestEnd): Promise<Receiver> {
    const mark = join(PACKAGES_DIR, PACKAGES.join())
    if (!existsSync(mark)) {
      const install = [
        'install',
        '--upgrade',
        '--no-compile',
        '--only-binary=:all:',
        '--target',
        PACKAGES_DIR,
      ]
      await outputOf('python3', ['-m', 'pip', ...install, ...PACKAGES])
      writeFileSync(mark, '')
    }
    const { broker, http } = await freePorts()
    return new Receiver(ending, broker, http)
  }

  private constructor(ending: TestEnd, grpcPort: number, httpPort: number) {
    this.#ending = ending
    this.#ports = [String(grpcPort), String(httpPort)]
    this.targets = { grpc: `http://127.0.0.1:${grpcPort}`, http: `http://127.0.0.1:${httpPort}` }
  }

  listen(): void {
    const child = spawn('python3', [join(PROJECT_DIR, 'test/monitoring/receiver.py'), ...this.#ports], {
      env: { ...process.env, PYTHONPATH: PACKAGES_DIR },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    this.#ending.after(() => child.kill('SIGKILL') && once(child, 'close'))
    createInterface(child.stdout).on('line', (line) => {
      const point: Point = JSON.parse(line)
      this.#points.set(JSON.stringify([point.instance, point.name, point.attributes]), point)
    })
  }

  /** The newest point of each series of a metric. */
  points(transport: Point['transport'], name: string, topic?: string): Point[] {
    return [...this.#points.values()].filter(
      (point) => point.transport === transport && point.name === name && point.attributes.topic === topic,
    )
  }
}

export function otlpChecks(receiver: Receiver, { brokers }: Scene): Checks {
  const log = (): string => brokers.map(({ process }) => process.stdout + process.stderr).join('')
  const shared = { cluster: 'DefaultCluster', node_type: 'broker', node_id: 'broker-a-0', zone: 'north' }
  const sender = { authorization: `Bearer ${TOKEN}`, scope: 'broker-meter' }
  return {
    'OTLP: brokers work without their collector, and log it': async () => {
      await eventually(() => assert.match(log(), /ECONNREFUSED.*could not export metrics/))
      receiver.listen()
      await eventually(() => assert.match(log(), /the export of metrics works again/))
      assert.ok(!log().includes(TOKEN))
    },
    'OTLP: gRPC has the values of both shards': () =>
      eventually(() => {
        const stored = receiver.points('grpc', 'rocketmq_messages_in_total', 'orders')
        assert.deepEqual(
          stored.map(({ value }) => value),
          [20, 20],
        )
        const { instance, ...point } =
          stored.find((each) => each.attributes.node_id === 'broker-a-0') ?? assert.fail()
        assert.match(instance, /^broker-a-0@127\.0\.0\.1:\d+$/)
        assert.deepEqual(point, {
          ...{
            ...sender,
            transport: 'grpc',
            name: 'rocketmq_messages_in_total',
            unit: '',
            kind: 'cumulative',
          },
          ...{
            attributes: { ...shared, topic: 'orders', message_type: 'normal', is_system: false },
            value: 20,
          },
        })
        const [age] = receiver.points('grpc', 'rocketmq_consumer_lag_latency', 'bulk')
        assert.deepEqual([age?.unit, age?.kind, Number(age?.value) > 0], ['milliseconds', 'gauge', true])
      }),
    'OTLP: HTTP has the deltas of the slave': () =>
      eventually(async () => {
        const [cpu] = receiver.points('http', 'process_cpu_seconds_total')
        const { attributes, authorization, kind, scope } = cpu ?? assert.fail('nothing has arrived')
        assert.deepEqual(
          { attributes, authorization, kind, scope },
          { ...sender, kind: 'delta', attributes: { ...shared, node_id: 'broker-m', aggregation: 'delta' } },
        )
        assert.deepEqual(
          receiver.points('http', 'ternmq_is_master').map(({ value }) => value),
          [0],
        )
      }),
  }
}
