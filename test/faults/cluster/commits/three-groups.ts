import assert from 'node:assert/strict'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BrokerProcess } from '../../../harness/broker-process.ts'
import { eventually } from '../../../harness/eventually.ts'
import { freePorts } from '../../../harness/free-ports.ts'
import type { Lab } from '../../lab.ts'
import { HUB, type Machine } from '../network.ts'
import type { Plan } from '../scenario.ts'

const GROUPS = [
  { size: 3, brokerName: 'disk', raftAckFrom: 'DISK' },
  { size: 3, brokerName: 'cache', raftAckFrom: 'PAGE_CACHE' },
  { size: 1, brokerName: 'single' },
]

export const WAIT_MS_MAX = 180_000

export interface Member {
  readonly group: string
  readonly broker: BrokerProcess
  readonly machine: Machine
}

/** Two Raft groups and a single broker in one catalogue. Each broker has its own machine. */
export class ThreeGroups {
  readonly members: Member[] = []
  readonly #traps: string

  private constructor(traps: string) {
    this.#traps = traps
  }

  static async start(lab: Lab, { electionMs, network }: Plan): Promise<ThreeGroups> {
    const groups = new ThreeGroups(lab.newDir('traps'))
    const ports = await freePorts()
    const at = ({ host, prefix }: Machine) => ({
      host,
      prefix,
      ports,
      args: ['--insecure-open', '--bind-address', host],
    })
    const { namesrv } = await lab.broker({ command: 'namesrv', ...at(HUB) })
    for (const { size, ...group } of GROUPS) {
      const machines = await Promise.all(Array.from({ length: size }, () => network.add()))
      const dLegerPeers = machines.map(({ host }, index) => `n${index}-${host}:${ports.raft}`).join(';')
      for (const [index, machine] of machines.entries()) {
        const dir = lab.newDir(`${group.brokerName}-${index}`)
        const broker = await BrokerProcess.create(lab.cleanup, {
          ...{ ...at(machine), dir: join(dir, 'store'), logPath: join(dir, 'broker.log') },
          command: 'broker',
          protocols: ['kafka'],
          nodeArgs: ['--import', import.meta.resolve('./step-trap.js')],
          environment: { STEP_TRAPS: groups.#traps, TERNMQ_HA_SECRET: 'a secret of the fault tests' },
          settings: {
            ...{ ...group, namesrvAddr: namesrv, catalogueGroup: 'disk', logLevel: 'debug' },
            ...{
              raftElectionTimeoutMs: electionMs,

              grpcServerMode: 'disabled',
            },
            ...(size > 1 && { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${index}` }),
          },
        })
        groups.members.push({ group: group.brokerName, broker, machine })
      }
    }
    await groups.recover()
    return groups
  }

  get bootstrap(): string {
    return this.members.map(({ broker }) => `${broker.host}:${broker.ports.kafka}`).join()
  }

  /** Returns the next broker that reaches a step in a transaction of this job. It is stopped there until a SIGCONT. */
  async trap(job: string, step: string): Promise<Member> {
    const fileOf = ({ broker }: Member): string => join(this.#traps, String(broker.process.pid))
    writeFileSync(join(this.#traps, `${job} ${step}`), '')
    const member = await eventually(() => this.members.find((each) => existsSync(fileOf(each))) ?? false, {
      what: `the step ${step} of ${job}`,
      withinMs: WAIT_MS_MAX,
    })
    rmSync(fileOf(member))
    return member
  }

  /** Starts the brokers that do not run, and waits until all are in sync. */
  async recover(): Promise<void> {
    for (const { broker } of this.members) if (!broker.isAlive) broker.spawn()
    for (const { broker } of this.members) {
      const check = async (): Promise<void> => {
        assert.ok(broker.isAlive, broker.isAlive ? '' : broker.process.tail)
        const { reason, status } = await broker.readiness('/readyz/in-sync')
        assert.equal(status, 200, reason)
      }
      await eventually(check, {
        what: broker.address,
        withinMs: WAIT_MS_MAX,
        everyMs: 100,
        isFinal: () => !broker.isAlive,
      })
    }
  }
}
