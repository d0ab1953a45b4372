import { testAccess } from '../../../../access/test-kit/test-access.ts'
import type { Authority } from '../../../../auth/authority.ts'
import { MemoryDisk } from '../../../../base/host/simulated/memory-disk.ts'
import type { Connection, Listener } from '../../../../base/host.ts'
import { AuditLog } from '../../../../broker/tables/audit/audit-log.ts'
import { Cluster } from '../../../../cluster/cluster.ts'
import { FrameReader, SerializeType } from '../../../../protocol/frame/frame.ts'
import {
  decodeCommand,
  encodeCommand,
  type RemotingCommand,
} from '../../../../protocol/frame/remoting-command.ts'
import { ConnectionBudget } from '../../../../transport/connection-budget.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { SourceAddresses } from '../guard/source-addresses.ts'
import { RequestTable } from '../requests.ts'
import { RocketmqGateway } from '../rocketmq-gateway.ts'

const HOST = '10.0.0.1'

/** Longer than the transfer of a request and its response, even for slow requests. */
const ROUND_TRIP_MS = 250

/** Minimal configuration for tests that do not use it. */
const NO_CONFIG = {
  version: { counter: 0, stateVersion: 0, timestamp: 0 },
  properties: () => ({}),
  change: () => [],
  checkQuotas: () => undefined,
  mayChange: () => false,
}

/** A request sent by a test. Its response may arrive later. */
interface Asked {
  readonly response: RemotingCommand | undefined
  readonly hasResponse: boolean
}

/** The complete RocketMQ gateway of a test broker, on a simulated network and in virtual time. */
export class TestGateway {
  readonly test: ModuleFixture
  readonly rocketmq: RocketmqGateway
  readonly #auditLog: AuditLog
  readonly #cluster: Cluster
  readonly #connections: TestConnection[] = []
  #listener: Listener | undefined

  private constructor(test: ModuleFixture, authority: Authority | undefined, requests: RequestTable) {
    this.test = test
    this.#cluster = new Cluster(test.broker, { turn: test.turn })
    const budget = new ConnectionBudget(test.clock)
    // a disk of its own keeps it apart from the faults that tests plan
    const host = { ...test.host, disk: new MemoryDisk({ clock: test.clock }) }
    this.#auditLog = new AuditLog({ host, turn: test.turn, dir: '/audit', bytesMax: 1024 * 1024 })
    this.rocketmq = new RocketmqGateway(test.broker, {
      turn: test.turn,
      config: NO_CONFIG,
      budget,
      cluster: this.#cluster,
      guard: {
        requests,
        access: testAccess(test.broker, { auditLog: this.#auditLog, authority }),
        sources: new SourceAddresses(''),
        showsSetting: () => false,
      },
    })
  }

  static async open(
    options: Parameters<typeof ModuleFixture.open>[0] | ModuleFixture = {},
    authority?: Authority,
    requests = new RequestTable(),
  ): Promise<TestGateway> {
    const gateway = new TestGateway(
      options instanceof ModuleFixture ? options : ModuleFixture.open(options),
      authority,
      requests,
    )
    const accept = (connection: Connection): void => gateway.rocketmq.accept(connection)
    gateway.#listener = await gateway.#within(
      gateway.test.host.net.listen({ host: HOST, port: 10_911 }, accept, 'clients'),
    )
    return gateway
  }

  /** Connects a client to the gateway. */
  async connect(): Promise<TestConnection> {
    const { net } = this.test.host
    const made = await this.#within(net.connect({ host: HOST, port: 10_911 }, 3000))
    const connection = new TestConnection(this.test, made)
    this.#connections.push(connection)
    return connection
  }

  async close(): Promise<void> {
    for (const connection of this.#connections) connection.destroy()
    await this.#within(Promise.all([this.#listener?.close(), this.rocketmq.drain()]))
    await this.#within(this.#cluster.close())
    await this.#within(this.#auditLog.close())
    await this.#within(this.test.close())
  }

  #within<Value>(promise: Promise<Value>): Promise<Value> {
    return this.test.clock.advanceUntilSettled(promise, 60_000)
  }
}

/** Connection of one client. Sends frames as bytes, and stores the decoded responses by their opaque id. */
export class TestConnection {
  /** Requests from the broker. */
  readonly pushed: RemotingCommand[] = []
  readonly #test: ModuleFixture
  readonly #connection: Connection
  readonly #reader = new FrameReader()
  readonly #responses = new Map<number, RemotingCommand>()
  #opaque = 0

  constructor(test: ModuleFixture, connection: Connection) {
    this.#test = test
    this.#connection = connection
    connection.start({
      data: (chunk) => {
        this.#reader.push(chunk)
        while (this.#reader.next()) this.#take()
      },
      drained: () => undefined,
      closed: () => undefined,
    })
  }

  /** Sends a request and waits for one round trip. Delayed responses arrive later. */
  async ask(...request: Parameters<TestConnection['post']>): Promise<Asked> {
    const asked = this.post(...request)
    await this.#test.clock.advanceUntil(() => asked.hasResponse, ROUND_TRIP_MS)
    return asked
  }

  /** Sends a request without waiting. */
  post(
    code: number,
    extFields: Readonly<Record<string, string>>,
    parts: { body?: Buffer; serializeType?: number } = {},
  ): Asked {
    const { body, serializeType = SerializeType.JSON } = parts
    const opaque = ++this.#opaque
    this.#connection.write(encodeCommand({ code, opaque, extFields, ...(body && { body }) }, serializeType))
    const responses = this.#responses
    return {
      get response() {
        return responses.get(opaque)
      },
      get hasResponse() {
        return responses.has(opaque)
      },
    }
  }

  /** Advances the time, for example to let bytes arrive. */
  async pass(ms: number): Promise<void> {
    await this.#test.clock.advance(ms)
  }

  destroy(): void {
    this.#connection.destroy()
  }

  #take(): void {
    const { buffer, headerAt, bodyEnd } = this.#reader
    const response = decodeCommand(Buffer.from(buffer.subarray(headerAt - 8, bodyEnd)))
    // requests from the broker have their own ids
    if ((response.flag & 1) !== 0) this.#responses.set(response.opaque, response)
    else this.pushed.push(response)
  }
}
