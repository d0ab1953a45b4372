// The brokers of the suite `faults`. Each shape has `bootstrap`, `keepsTables` (see FaultLedger), and `faults`: functions
// that cause one, and resolve when all brokers run again.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { freePorts } from '#ternmq/test/harness/free-ports.ts'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { Target } from '../../interop/runner/targets.mjs'
import { commandLineOf } from '../runner/cluster.mjs'

const COMMON = { grpcServerMode: 'disabled', kafkaInitialRebalanceDelayMs: 0 }

/** Longer than `slaveTimeout`, so that batches fail. */
const SLAVE_AWAY_MS = 4000

/** Longer than three times `slaveTimeout`. The master still keeps its connection. */
const SLAVE_SUSPENDED_MS = 8000

/** @param targets gets each server that has started */
export async function single(dir, targets) {
  const kafkaListenPort = (await freePorts()).broker
  const target = await Target.start({ kind: 'ternmq', dir, settings: { ...COMMON, kafkaListenPort } })
  targets.push(target)
  const kill = () => target.killAndStart()
  const faults = { kill, restart: () => target.restart() }
  return { bootstrap: `127.0.0.1:${kafkaListenPort}`, keepsTables: true, faults }
}

export async function raft(dir, targets) {
  const ports = [await freePorts(), await freePorts(), await freePorts()]
  const dLegerPeers = ports.map(({ ha }, index) => `n${index}-127.0.0.1:${ha}`).join(';')
  const group = { enableDLegerCommitLog: true, dLegerPeers, raftLingerMs: 0 }
  const brokers = await Brokers.start(
    dir,
    targets,
    ports.map(({ broker }, index) => ({ ...group, dLegerSelfId: `n${index}`, kafkaListenPort: broker })),
  )
  /** Waits for the next leader before the former one is back. */
  const replace = (end, resume) => async () => {
    const leader = await brokers.whole()
    await end(leader.target)
    await brokers.until((rows) => rows.some((row) => isMaster(row) && row.address !== leader.target.broker))
    await resume(leader)
  }
  const startAgain = ({ target, settings }) => target.startAs(settings)
  const faults = {
    kill: replace((target) => target.kill(), startAgain),
    handOver: () => brokers.handOver(),
    stop: replace((target) => target.stop(), startAgain),
    suspend: replace(
      (target) => process.kill(target.pids[0], 'SIGSTOP'),
      ({ target }) => process.kill(target.pids[0], 'SIGCONT'),
    ),
  }
  return { bootstrap: brokers.bootstrap, keepsTables: true, faults }
}

export async function slave(dir, targets) {
  const sync = { inSyncReplicas: 2 }
  const brokers = await Brokers.start(dir, targets, [
    { ...sync, brokerRole: 'SYNC_MASTER', kafkaListenPort: (await freePorts()).broker },
    { ...sync, brokerRole: 'SLAVE', brokerId: 1, kafkaListenPort: (await freePorts()).broker },
  ])
  const takeOver = async () => {
    const master = await brokers.whole()
    await master.target.kill()
    await brokers.promote(master)
  }
  const killSlave = async () => {
    const { target, settings } = brokers.after(await brokers.whole())
    await target.kill()
    await pause(SLAVE_AWAY_MS)
    await target.startAs(settings)
  }
  const suspendSlave = async () => {
    const [pid] = brokers.after(await brokers.whole()).target.pids
    process.kill(pid, 'SIGSTOP')
    await pause(SLAVE_SUSPENDED_MS)
    process.kill(pid, 'SIGCONT')
  }
  const faults = { handOver: () => brokers.handOver('--force'), killSlave, suspendSlave, takeOver }
  return { bootstrap: brokers.bootstrap, keepsTables: false, faults }
}

function isMaster({ role }) {
  return role === 'LEADER' || role.endsWith('MASTER')
}

/** Brokers of one name, and their NameServer. */
class Brokers {
  #all
  #commands

  static async start(dir, targets, settingsOfEach) {
    const namesrv = await Target.start({ kind: 'ternmq', dir: join(dir, 'namesrv'), runs: 'namesrv' })
    targets.push(namesrv)
    const add = async (own, index) => {
      const settings = { ...COMMON, ...own }
      const target = await namesrv.addBroker({ dir: join(dir, `broker-${index}`), settings })
      targets.push(target)
      return { target, settings }
    }
    const brokers = new Brokers()
    brokers.#all = await Promise.all(settingsOfEach.map(add))
    brokers.#commands = await commandLineOf(namesrv)
    await brokers.whole()
    return brokers
  }

  get bootstrap() {
    return this.#all.map(({ settings }) => `127.0.0.1:${settings.kafkaListenPort}`).join()
  }

  /** Waits for a condition on the rows of `ternmq broker replication`. @returns them */
  until(isMet) {
    return eventually(async () => {
      const rows = (await this.#commands.run('broker', 'replication')).values.at(-1) ?? []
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
    return this.#all.find(({ target }) => target.broker === address)
  }

  async handOver(...flags) {
    await this.promote(await this.whole(), ...flags)
  }

  after(broker) {
    return this.#all[(this.#all.indexOf(broker) + 1) % this.#all.length]
  }

  /** Lets the broker after this one take over. */
  async promote(former, ...flags) {
    const { target } = this.after(former)
    await eventually(() => this.#commands.values('broker', 'promote', target.broker, ...flags))
  }
}
