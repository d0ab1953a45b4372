import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type BrokerOptions, BrokerProcess, type Settings } from '../../test/harness/broker-process.ts'
import { type Cluster, memberSettings, startCluster } from '../../test/harness/cluster.ts'
import { freePorts } from '../../test/harness/free-ports.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { poll } from '../peer/interruption.ts'
import { type Properties, writeProperties } from '../peer/properties.ts'
import { Remoting } from '../peer/remoting.ts'
import { ADMIN } from '../peer/security.ts'
import { ask, type BenchRequest, REQUEST_MS_MAX } from '../turns/bench-client.ts'
import { putTopics } from '../turns/tables.ts'

export const KEEPER = 'broker-a'

const GET_CATALOGUE_STATUS = 31_200

/** Raft groups that share a NameServer and a catalogue. Each server is a process. */
export class Groups {
  readonly nameServer: BrokerProcess
  readonly #t: TestEnd
  readonly #storeParent: string

  private constructor(t: TestEnd, storeParent: string, nameServer: BrokerProcess) {
    this.#t = t
    this.#storeParent = storeParent
    this.nameServer = nameServer
  }

  static async start(t: TestEnd, storeParent: string): Promise<Groups> {
    return new Groups(t, storeParent, await BrokerProcess.start(t, { command: 'namesrv' }))
  }

  /** Starts a group of three, and waits until it serves. */
  startGroup(name: string, settings: Properties = {}): Promise<Cluster> {
    // secrets cannot be flags
    const file = join(testFolder(this.#t), 'broker.conf')
    writeProperties(file, settings)
    const { nameServer } = this
    return startCluster({
      t: this.#t,
      shape: 'raft',
      nameServer,
      args: ['-c', file],
      each: () => this.#optionsOf(name),
    })
  }

  /** Prepares the first member of a group, or the next one after `earlier`. */
  async member(name: string, earlier: readonly BrokerProcess[] = []): Promise<BrokerProcess> {
    const ports = await freePorts()
    const role = memberSettings(earlier.length, [...earlier.map((broker) => broker.ports), ports])
    return BrokerProcess.create(this.#t, { ...this.#optionsOf(name, role), command: 'broker', ports })
  }

  async connect(port: number): Promise<Remoting> {
    const connection = await Remoting.open(port, REQUEST_MS_MAX, ADMIN)
    this.#t.after(() => connection.close())
    return connection
  }

  #optionsOf(brokerName: string, role: Settings = {}): BrokerOptions {
    const dir = testFolder(this.#t, this.#storeParent)
    const namesrvAddr = this.nameServer.namesrv
    return {
      dir: join(dir, 'store'),
      logPath: join(dir, 'broker.log'),
      settings: { ...role, brokerName, namesrvAddr, catalogueGroup: KEEPER, raftLingerMs: 0 },
    }
  }
}

/** Request that creates topics on all groups. */
export function putSharedTopics(names: readonly string[]): BenchRequest {
  const [code, , body = {}] = putTopics(names)
  return [code, { ternScope: 'cluster' }, body]
}

/** The revision of the catalogue that a broker has applied. */
export async function appliedAt(broker: Remoting): Promise<number> {
  return JSON.parse(String((await ask(broker, [GET_CATALOGUE_STATUS, {}])).body)).applied
}

/** Waits until a broker serves, and has all that its group has. */
export async function inSync(broker: BrokerProcess): Promise<void> {
  const check = async (): Promise<void> => {
    const { reason, status } = await broker.readiness('/readyz/in-sync')
    assert.equal(status, 200, reason)
  }
  await poll(check, { what: `${broker.address} to be in sync`, everyMs: 50, isFinal: () => !broker.isAlive })
}

export function pidsOf(brokers: readonly BrokerProcess[]): number[] {
  return brokers.map(({ process }) => process.pid ?? assert.fail('the broker has no process'))
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  await work()
  return (performance.now() - beganMs) / 1000
}
