import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Endpoint } from '#ternmq/base/host.ts'
import { connect } from '#ternmq/client/index.ts'
import { signedBy, TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { assertStatus, message } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import type { Lab } from '../faults/lab.ts'
import { FaultLog } from '../harness/test-system.ts'
import {
  eventually,
  PATIENCE_MS,
  type Result,
  resultOf,
  stdoutOf,
  until,
  type Variables,
} from './programs.ts'

export const TOPIC = 'orders'

export interface Credentials {
  readonly accessKey: string
  readonly secretKey: string
}

/** How a client reaches a cluster. */
export interface Access {
  readonly namesrv: string
  readonly user?: Credentials | undefined
  /** The file of the trusted certificates. Default: no TLS. */
  readonly ca?: string | undefined
}

/** The options of `ternmq/client`. */
export function clientOptionsOf({ ca, namesrv, user }: Access): Parameters<typeof connect>[0] {
  return { namesrv, ...user, ...(ca && { tls: { ca: readFileSync(ca, 'utf8') } }) }
}

/** A network whose connections use TLS, if there is a file of trusted certificates. */
export function netTrusting(ca: string | undefined): RealNet {
  const client = ca && { verifiesServer: true, credentials: { trusted: readFileSync(ca, 'utf8') } }
  return new RealNet(new FaultLog(), client ? { client } : {})
}

/** The super user in a file of deploy/new-secrets.mjs. */
export function rootIn(secretsFile: string): Credentials {
  const [, json = '{}'] = /^initAuthenticationUser=(.*)$/m.exec(readFileSync(secretsFile, 'utf8')) ?? []
  const { password, username } = JSON.parse(json)
  return { accessKey: username, secretKey: password }
}

export function variablesOf(user: Credentials | undefined): Variables {
  return user ? { TERNMQ_ACCESS_KEY: user.accessKey, TERNMQ_SECRET_KEY: user.secretKey } : {}
}

/** Runs the command line outside of the containers. */
export function ternmq(
  { ca, namesrv, user }: Access,
  words: readonly string[],
  prefix: readonly string[] = [],
): Promise<Result> {
  const program = [process.execPath, join(process.cwd(), 'dist/program/main.js')]
  return resultOf([...prefix, ...program, '-n', namesrv, ...words], {
    env: { ...variablesOf(user), ...(ca && { TERNMQ_TLS: ca }) },
  })
}

export async function createTopic(access: Access, topic = TOPIC): Promise<void> {
  await untilSuccess(() => ternmq(access, ['topic', 'create', topic, '--queues', '4']), 'topic create')
}

/** Runs `cluster add-group` once, after the catalogue has got all three machines. */
export async function addGroup(command: (words: readonly string[]) => Promise<Result>): Promise<void> {
  const words = ['cluster', 'add-group', 'broker-b']
  await untilSuccess(() => command([...words, '--dry-run']), 'the plan of add-group')
  stdoutOf(await command([...words, '--wait']), 'add-group')
  const listed = await untilSuccess(() => command(['cluster', 'members', '--json']), 'cluster members')
  const members: { broker: string; machine: string }[] = JSON.parse(listed)
  const places = new Set(members.map(({ broker, machine }) => `${broker} ${machine}`))
  assert.equal(places.size, 6, `each broker group must be on three machines: ${listed}`)
}

/** Repeats a command until it succeeds: members need a second to register with a NameServer that has started. */
export function untilSuccess(attempt: () => Promise<Result>, what: string): Promise<string> {
  return eventually(async () => stdoutOf(await attempt(), what))
}

/** Checks that a command fails because it has no user. It must never succeed, but it may time out first. */
export async function assertNeedsUser(attempt: () => Promise<Result>): Promise<void> {
  const { output, status } = await eventually(async () => {
    const result = await attempt()
    if (result.status !== 0) assert.match(result.output, /access.?key|signature|signed/i)
    return result
  })
  assert.equal(status, 1, output)
}

/** Name of the leader of a Raft group. */
export function leaderOf(access: Access): Promise<string> {
  return eventually(async () => {
    const table = stdoutOf(await ternmq(access, ['broker', 'replication']), 'broker replication')
    const row = table.split('\n').find((line) => line.includes('LEADER')) ?? ''
    return /\bn\d\b/.exec(row)?.[0] ?? assert.fail(`there is no leader: ${table}`)
  })
}

/** Waits until the route of the topic has these addresses, and sends a message by gRPC to each. */
export function sendByGrpc(
  first: Endpoint,
  user: Credentials | undefined,
  expected: readonly string[],
): Promise<void> {
  return eventually(async () => {
    const route = await withGrpc(first, user, (client) =>
      client.ask('QueryRoute', { topic: { name: TOPIC } }),
    )
    assertStatus(route.status, 'OK')
    const addresses = route.messageQueues[0]?.broker?.endpoints?.addresses ?? []
    assert.deepEqual(
      addresses.map(({ host, port }) => `${host}:${port}`),
      expected,
    )
    for (const { host, port } of addresses) await sendByGrpcAt({ host, port }, user)
  })
}

/** Sends a message through a new connection. */
export async function sendByGrpcAt(at: Endpoint, user: Credentials | undefined): Promise<void> {
  const messages = [message(TOPIC, 'by gRPC')]
  assertStatus((await withGrpc(at, user, (client) => client.ask('SendMessage', { messages }))).status, 'OK')
}

export async function withGrpc<T>(
  at: Endpoint,
  user: Credentials | undefined,
  work: (client: TestGrpcClient) => Promise<T>,
  ca?: string,
): Promise<T> {
  const connection = await netTrusting(ca).connect(at, PATIENCE_MS)
  const client = new TestGrpcClient(connection, user && signedBy(user.accessKey, user.secretKey))
  return work(client).finally(() => client.destroy())
}

/** Sends numbered messages all the time, and remembers which were acknowledged. */
export class Traffic {
  readonly #access: Access
  readonly #id = randomUUID()
  readonly #acknowledged: string[] = []
  readonly #running: Promise<void>
  #failedCount = 0
  #lastFailure = ''
  #isStopped = false

  constructor(lab: Lab, access: Access) {
    this.#access = access
    this.#running = this.#send()
    lab.cleanup.after(() => this.#stop())
  }

  /** Waits until some more messages are acknowledged. */
  async continues(): Promise<void> {
    const wanted = this.#acknowledged.length + 20
    await until(() => this.#acknowledged.length >= wanted, 'acknowledged sends').catch((error: Error) =>
      assert.fail(`${error.message}: ${this.#lastFailure}`),
    )
  }

  /** Stops, and receives all acknowledged messages with a new client. Returns the figures. */
  async verify(): Promise<string> {
    await this.continues()
    await this.#stop()
    const missing = new Set(this.#acknowledged)
    const client = await connect(clientOptionsOf(this.#access))
    const consumer = client.consumer({ group: `verifier-${this.#id}`, topic: TOPIC, from: 'earliest' })
    const running = consumer.run(({ text }) => void missing.delete(text))
    await Promise.race([running, until(() => missing.size === 0, 'the acknowledged messages')]).finally(() =>
      client.close({ drainMs: 200 }),
    )
    assert.equal(missing.size, 0, 'lost messages')
    return `${this.#acknowledged.length} acknowledged, all received, ${this.#failedCount} sends failed`
  }

  #stop(): Promise<void> {
    this.#isStopped = true
    return this.#running
  }

  async #send(): Promise<void> {
    const client = await connect(clientOptionsOf(this.#access))
    const producer = client.producer()
    for (let number = 0; !this.#isStopped; number++) {
      const body = `message ${number} of ${this.#id}`
      try {
        if ((await producer.send({ topic: TOPIC, body })).status === 'SEND_OK') this.#acknowledged.push(body)
      } catch (error) {
        this.#failedCount++
        this.#lastFailure = String(error)
      }
      await pause(10)
    }
    await client.close({ drainMs: 200 })
  }
}
