import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Host } from '#ternmq/base/host.ts'
import { type Codec, type Draft, decode, encodeFramed } from '#ternmq/modules/rocketmq/grpc/codec/codec.ts'
import { Code, type Settings } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import {
  methods,
  SERVICE,
  type TelemetryCommand,
} from '#ternmq/modules/rocketmq/grpc/codec/generated/service.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/rocketmq/grpc/gateway-code.ts'
import type { MethodName, RequestOf } from '#ternmq/modules/rocketmq/grpc/methods.ts'
import type { ResponseOf } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import type { Notes } from '../schedule-kind.ts'
import { Channel, type Ending } from './channel.ts'

export const GRPC_PORT = 8081
const [CONNECT_MS_MAX, CALL_MS_MAX, HEARTBEAT_MS] = [1000, 4000, 5000]
const WINDOWS_BYTES = [2000, 65_535, 1024 * 1024]

export const KEEPALIVE_MS = 4000

const codecs: {
  [Name in MethodName]: { request: Codec<RequestOf<Name>>; response: Codec<ResponseOf<Name>> }
} = methods

export interface LinkStage extends Pick<Notes, 'tally' | 'trail'> {
  /** Addresses of the machines that may have a broker. */
  readonly hosts: () => readonly string[]
  /** Whether the last fault was long ago. Until then, some calls are cancelled at once. */
  readonly isCalm: boolean
}

export interface Result<Name extends MethodName> {
  readonly how: Ending
  /** Empty unless the call is complete. */
  readonly responses: readonly ResponseOf<Name>[]
  /** Of the first response. */
  readonly code: number | undefined
}

/** The calls of one 5.x client, through any broker. It connects again when needed, but repeats no call. */
export class GrpcLink {
  readonly #stage: LinkStage
  readonly #host: Host
  readonly clientId: string
  #channel: Channel | undefined
  #connecting: Promise<void> | undefined

  constructor(stage: LinkStage, host: Host) {
    this.#stage = stage
    this.#host = host
    this.clientId = `client-${randomBelow(host.random, 1e9)}`
  }

  async call<Name extends MethodName>(name: Name, request: Draft<RequestOf<Name>>): Promise<Result<Name>> {
    const arrived: ResponseOf<Name>[] = []
    const how = await this.#stream(name, request, (response) => arrived.push(response))
    assert(name === 'ReceiveMessage' || arrived.length <= 1, `I12: ${name} has ${arrived.length} responses`)
    const responses = how === 'complete' ? arrived : []
    const code = responses[0]?.status?.code
    this.#stage.tally.add(`${name} ${code ?? how}`)
    this.#stage.trail.note(`${name} ${code ?? how} ${this.#host.clock.monoMs()}`)
    return { how, responses, code }
  }

  /**
   * Starts as the official clients do: resolves when it has the routes of its topics and its settings. From then on, it
   * sends heartbeats and keeps a Telemetry stream open.
   */
  async start(settings: Draft<Settings>, onCommand?: (command: TelemetryCommand) => void): Promise<void> {
    const { publishing, subscription } = settings
    for (const topic of publishing?.topics ?? subscription?.subscriptions?.map((each) => each.topic) ?? [])
      while ((await this.call('QueryRoute', { topic })).code !== Code.OK) await this.pause(500)
    await new Promise<void>((resolve) => {
      const received = (command: TelemetryCommand): void =>
        command.settings ? resolve() : onCommand?.(command)
      void this.#repeat(500, () => this.#stream('Telemetry', { settings }, received))
    })
    const heartbeat = { clientType: settings.clientType, group: subscription?.group }
    void this.#repeat(HEARTBEAT_MS, () => this.call('Heartbeat', heartbeat))
  }

  /** Never resolves in a dead process. */
  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.#host.clock.after(delayMs, resolve))
  }

  async #repeat(pauseMs: number, work: () => Promise<unknown>): Promise<void> {
    for (; ; await this.pause(pauseMs)) await work()
  }

  async #stream<Name extends MethodName>(
    name: Name,
    request: Draft<RequestOf<Name>>,
    received: (response: ResponseOf<Name>) => void,
  ): Promise<Ending> {
    const { clock, random } = this.#host
    if (!this.#channel?.isUsable) {
      this.#connecting ??= this.#connect()
      await this.#connecting
    }
    const channel = this.#channel
    if (!channel?.isUsable) return 'unprocessed'
    const staysOpen = name === 'Telemetry'
    const limitMs =
      !this.#stage.isCalm && randomBelow(random, 40) === 0 ? randomBelow(random, 10) : CALL_MS_MAX
    return new Promise((resolve) => {
      const timer = staysOpen ? undefined : clock.after(limitMs, () => cancel())
      const cancel = channel.open({
        headers: {
          ...{ ':method': 'POST', ':scheme': 'http', ':authority': 'broker', ':path': `/${SERVICE}/${name}` },
          ...{ 'content-type': 'application/grpc', 'x-mq-client-id': this.clientId, 'x-mq-language': 'GO' },
          ...(!staysOpen && { 'grpc-timeout': `${CALL_MS_MAX}m` }),
        },
        body: encodeFramed(codecs[name].request, request),
        staysOpen,
        received: (message) => received(decode(codecs[name].response, message)),
        ended: (how) => {
          timer?.cancel()
          resolve(how)
        },
      })
    })
  }

  async #connect(): Promise<void> {
    const { net, random } = this.#host
    const hosts = this.#stage.hosts()
    const to = { host: hosts[randomBelow(random, hosts.length)] ?? '', port: GRPC_PORT }
    const connection = await net
      .connect(to, CONNECT_MS_MAX)
      .catch(() => this.#stage.tally.add('not connected'))
    // the result of an attempt also reaches a process that is suspended or dead
    await this.pause(0)
    this.#connecting = undefined
    if (!connection) return
    this.#channel = new Channel(
      connection,
      WINDOWS_BYTES[randomBelow(random, WINDOWS_BYTES.length)] ?? 0,
      this.#stage,
    )
    void this.#keepAlive(this.#channel)
  }

  async #keepAlive(channel: Channel): Promise<void> {
    while (channel.keepAlive()) await this.pause(KEEPALIVE_MS)
  }
}
