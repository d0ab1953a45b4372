// The brokers of the suite `faults`. Each shape has `cluster`, `bootstrap`, `keepsTables` (see FaultLedger), and `faults`:
// functions that cause one, and resolve when all brokers run again.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { BrokerProcess } from '#ternmq/test/harness/broker-process.ts'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { storeDirs } from '../../interop/runner/targets.mjs'
import { commandLineOf } from '../runner/cluster.mjs'
import { startAmongOthers } from '../runner/further-groups.mjs'

const COMMON = { grpcServerMode: 'disabled', kafkaInitialRebalanceDelayMs: 0 }

/** Longer than `slaveTimeout`, so that batches fail. */
const SLAVE_AWAY_MS = 4000

/** Longer than three times `slaveTimeout`. The master still keeps its connection. */
const SLAVE_SUSPENDED_MS = 8000

/** @param ending kills the servers */
export async function single(dir, ending, layout) {
  const cluster = await startAmongOthers(dir, layout, {
    t: ending,
    shape: 'single',
    each: () => placeIn(dir),
    protocols: ['kafka'],
    settings: COMMON,
  })
  const broker = cluster.broker()
  const kill = () => broker.kill().then(() => broker.start())
  const faults = { kill, restart: () => broker.restart() }
  return { cluster, bootstrap: kafkaAddressOf(broker), keepsTables: true, faults }
}

export async function raft(dir, ending, layout) {
  const brokers = await Brokers.start(dir, ending, { layout, shape: 'raft' }, { raftLingerMs: 0 })
  /** Waits for the next leader before the former one is back. */
  const replace = (end, resume) => async () => {
    const leader = await brokers.whole()
    await end(leader)
    await brokers.until((rows) => rows.some((row) => isMaster(row) && row.address !== leader.address))
    await resume(leader)
  }
  const startAgain = (broker) => broker.start()
  const faults = {
    kill: replace((broker) => broker.kill(), startAgain),
    handOver: () => brokers.handOver(),
    stop: replace((broker) => broker.stop(), startAgain),
    suspend: replace(
      (broker) => broker.process.signal('SIGSTOP'),
      (broker) => broker.process.signal('SIGCONT'),
    ),
  }
  return { cluster: brokers.cluster, bootstrap: brokers.bootstrap, keepsTables: true, faults }
}

export async function slave(dir, ending, layout) {
  const brokers = await Brokers.start(dir, ending, { layout, shape: 'master-slave' }, { inSyncReplicas: 2 })
  const takeOver = async () => {
    const master = await brokers.whole()
    await master.kill()
    await brokers.promote(master)
  }
  const killSlave = async () => {
    const broker = brokers.after(await brokers.whole())
    await broker.kill()
    await pause(SLAVE_AWAY_MS)
    await broker.start()
  }
  const suspendSlave = async () => {
    const server = brokers.after(await brokers.whole()).process
    server.signal('SIGSTOP')
    await pause(SLAVE_SUSPENDED_MS)
    server.signal('SIGCONT')
  }
  const faults = { handOver: () => brokers.handOver('--force'), killSlave, suspendSlave, takeOver }
  return { cluster: brokers.cluster, bootstrap: brokers.bootstrap, keepsTables: false, faults }
}

/** Puts the log and the store of a server into a folder of the run, which keeps logs after a failure. */
function placeIn(folder) {
  mkdirSync(folder, { recursive: true })
  const dir = join(folder, 'store')
  storeDirs.add(dir)
  return { dir, logPath: join(folder, 'ternmq.log') }
}

function kafkaAddressOf({ host, ports }) {
  return `${host}:${ports.kafka}`
}

function isMaster({ role }) {
  return role === 'LEADER' || role.endsWith('MASTER')
}

/** Brokers of one name, and their NameServer. */
class Brokers {
  cluster
  #all
  #commands

  static async start(dir, ending, { layout, shape }, settings) {
    const cluster = await startAmongOthers(dir, layout, {
      t: ending,
      shape,
      nameServer: await BrokerProcess.start(ending, { command: 'namesrv', ...placeIn(join(dir, 'namesrv')) }),
      protocols: ['kafka'],
      settings: { ...COMMON, ...settings },
      each: (index) => placeIn(join(dir, `broker-${index}`)),
    })
    const brokers = new Brokers()
    brokers.cluster = cluster
    brokers.#all = cluster.brokers
    brokers.#commands = await commandLineOf(cluster)
    await brokers.whole()
    return brokers
  }

  get bootstrap() {
    return this.#all.map(kafkaAddressOf).join()
  }

  /** Waits for a condition on the rows of `ternmq broker replication`. @returns them */
  until(isMet) {
    return eventually(async () => {
      const all = (await this.#commands.run('broker', 'replication')).values.at(-1) ?? []
      const rows = all.filter((row) => this.#all.some(({ address }) => address === row.address))
      assert.ok(isMet(rows), JSON.stringify(rows))
      return rows
    })
  }

  /** Waits until all are in sync. @returns the master or leader */
  async whole() {
    const isWhole = (rows) =>
      rows.filter(isMaster).length === 1 &&
      rows.filter(({ isInSync }) => isInSync).length === this.#all.length
    const { address } = (await this.until(isWhole)).find(isMaster)
    return this.#all.find((broker) => broker.address === address)
  }

  async handOver(...flags) {
    await this.promote(await this.whole(), ...flags)
  }

  after(broker) {
    return this.#all[(this.#all.indexOf(broker) + 1) % this.#all.length]
  }

  /** Lets the broker after this one take over. */
  async promote(former, ...flags) {
    const { address } = this.after(former)
    await eventually(() => this.#commands.values('broker', 'promote', address, ...flags))
  }
}
