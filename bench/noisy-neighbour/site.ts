import assert from 'node:assert/strict'
import { BrokerProcess } from '../../test/harness/broker-process.ts'
import type { TestEnd } from '../../test/harness/test-end.ts'
import { allPorts } from '../peer/all-protocols.ts'
import { poll } from '../peer/interruption.ts'
import { raftMembers } from '../peer/raft-members.ts'
import { SmallBroker, type SmallOptions } from './small-broker.ts'

export interface SiteOptions extends Pick<SmallOptions, 'limitMiB' | 'main' | 'storeParent'> {
  readonly replicas: 1 | 3
}

const READY_MS_MAX = 120_000

/** One small broker, or a Raft group of three with a NameServer that has no limit. */
export class Site {
  readonly brokers: readonly SmallBroker[]

  private constructor(brokers: readonly SmallBroker[]) {
    this.brokers = brokers
  }

  static async create(t: TestEnd, options: SiteOptions): Promise<Site> {
    if (options.replicas === 1)
      return new Site([await SmallBroker.create(t, { ...options, ports: await allPorts() })])
    const { namesrv: namesrvAddr } = await BrokerProcess.start(t, { command: 'namesrv' })
    const members = (await raftMembers()).map(async ({ ports, settings }) =>
      SmallBroker.create(t, {
        ...options,
        command: 'broker',
        ports: await allPorts(ports),
        settings: { ...settings, namesrvAddr },
      }),
    )
    return new Site(await Promise.all(members))
  }

  get deaths(): string[] {
    return this.brokers.flatMap(({ death }) => death ?? [])
  }

  get peakMiB(): number {
    return Math.max(...this.brokers.map(({ peakMiB }) => peakMiB))
  }

  /**
   * Starts all brokers, and returns the one that accepts messages.
   * @throws Error if one of them ends, or none gets ready
   */
  async start(): Promise<SmallBroker> {
    await Promise.all(this.brokers.map((broker) => broker.start()))
    const isFinal = (): boolean => this.deaths.length > 0
    return poll(() => this.#leader(), {
      what: 'a ready broker',
      withinMs: READY_MS_MAX,
      everyMs: 100,
      isFinal,
    })
  }

  /** Stops the brokers that still run, with SIGTERM. */
  async stop(): Promise<void> {
    await Promise.all(this.brokers.map(({ server }) => server.process.stop('SIGTERM')))
  }

  /** The highest Raft term among the living members. A lone broker has 0. */
  async term(): Promise<number> {
    const members = this.brokers.length > 1 ? this.brokers.filter(({ server }) => server.isAlive) : []
    const terms = await Promise.all(members.map((broker) => broker.metric('ternmq_raft_term')))
    return Math.max(0, ...terms.flatMap((term) => [...term.values()]))
  }

  async #leader(): Promise<SmallBroker | false> {
    for (const broker of this.brokers) {
      const { reason, status } = await broker.server.readiness()
      assert.equal(status, 200, reason)
    }
    for (const broker of this.brokers)
      if (this.brokers.length === 1 || (await broker.metric('ternmq_raft_is_leader')).get('') === 1)
        return broker
    return false
  }
}
