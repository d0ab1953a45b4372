import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
// a server loads it on demand, which would take real time
import '#ternmq/server/system/tier-code.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { RetentionSite, type SitePlan } from '../retention/retention-site.ts'
import { isStep } from '../retention/segment-jobs.ts'
import { FaultyBucket } from './faulty-bucket.ts'
import { BROKER_NAME, DELETE_DELAY_MS, INTERVAL_MS, type RunPlan, type Stage } from './stage.ts'
import { TieringFaults } from './tiering-faults.ts'
import { TieringLoad } from './tiering-load.ts'

const MIB = 1024 * 1024
const STEP_MS = 200
const WAIT_MS_MAX = 90_000

/** The brokers, bucket, clients and faults of one schedule, and the steps that all stories share. */
export class TieringRun {
  /** The brokers that clients use. */
  site: RetentionSite
  readonly stage: Stage
  readonly bucket: FaultyBucket
  readonly load: TieringLoad
  readonly faults: TieringFaults
  readonly #plan: RunPlan
  readonly #slowed = new WeakSet<object>()

  constructor(stage: Stage, plan: RunPlan) {
    this.stage = stage
    this.#plan = plan
    this.bucket = new FaultyBucket(stage)
    this.site = this.newSite({ shape: plan.shape })
    this.load = new TieringLoad(stage, () => this.site, plan)
    this.faults = new TieringFaults(stage, () => this.site, this.bucket)
  }

  get leader(): ServerMachine {
    return this.site.leading ?? assert.fail('no replica leads')
  }

  newSite(place: Pick<SitePlan, 'host' | 'shape'>): RetentionSite {
    const { folds, isSmall } = this.#plan
    const site = new RetentionSite(
      { ...this.stage, bucketsOf: this.bucket.bucketsOf },
      { ...place, capacityBytes: (isSmall ? 3 : 32) * MIB, isExpiring: !isSmall, isOld: false },
    )
    for (const machine of site.machines)
      machine.configure({
        brokerName: BROKER_NAME,
        tieredStoreUrl: 's3://memory',
        tieredStoreUploadIntervalMs: String(INTERVAL_MS),
        tieredStoreDeleteDelayMs: String(DELETE_DELAY_MS),
        ...(isSmall && { diskMaxUsedSpaceRatio: '20' }),
        ...(folds && { tieredStoreIndexEntries: '0' }),
        ...(place.shape !== 'pair' && { namesrvAddr: '' }),
      })
    return site
  }

  async begin(): Promise<void> {
    const { bucket, load, site } = this
    if (site.plan.shape === 'pair') site.namesrv.start()
    await this.advance(STEP_MS)
    for (const machine of site.machines) machine.start()
    await this.resume()
    load.deletes = !this.#plan.folds
    if (this.#plan.folds)
      await this.until(() =>
        bucket.ledger.needed.some((key) => key.includes('-volume-')) ? undefined : 'nothing is folded',
      )
    load.deletes = true
    await this.advance((this.#plan.isBrief ? 1 : 3) * (1400 + randomBelow(this.stage.random, 1000)))
  }

  /** Starts the clients and the faults. */
  async resume(): Promise<void> {
    await this.until(() => this.site.problem)
    await this.finish(this.load.start())
    this.faults.start()
  }

  /** Ends the faults of machines, and waits for all replicas. */
  async recover(): Promise<void> {
    this.faults.stop()
    await this.until(() =>
      this.site.machines.some(({ process }) => process.isPaused) ? 'a broker is paused' : this.site.problem,
    )
  }

  async end(): Promise<void> {
    const { bucket, load, site, stage } = this
    bucket.faultShare = 0
    this.faults.stop()
    stage.log.info({}, 'FAULTS END')
    await this.finish(load.stop())
    await this.recover()
    if (randomBelow(stage.random, 4) === 0) await this.#readDamaged()
    await this.advance(bucket.calmFromMs - stage.clock.monoMs())
    await this.until(() => site.problem ?? this.#unsettled())
    await this.until(() => this.finish(load.audit()))
    for (const { address, system } of site.machines) {
      assert(system?.broker, `${address} is down`)
      await this.finish(load.auditStore(system.broker, address))
      if (system.broker.store.segments.all.some(({ isRemote }) => isRemote))
        stage.tally.add(
          this.#plan.isSmall ? 'remote history of a small disk' : `remote history in a ${site.plan.shape}`,
        )
    }
    await this.finish(Promise.all(site.machines.map((machine) => this.stop(machine))))
  }

  /** I61 */
  async stop(machine: ServerMachine): Promise<void> {
    const { address, clock, disk, system } = machine
    machine.system = undefined
    await system?.close()
    const changes: string[] = []
    disk.fail(({ index, kind, path }) => index >= 0 && changes.push(`${kind} ${path}`) > 0, 'EIO')
    await new Promise<void>((resolve) => void this.stage.clock.after(STEP_MS, resolve))
    assert(!this.bucket.isOpenAt(machine), `I61: ${address} has not closed its bucket`)
    assert.equal(clock.timerCount, 0, `I61: ${address} has timers after its stop`)
    assert.equal(changes.length, 0, `I61: ${address} has changed its disk after its stop: ${changes}`)
  }

  async advance(delayMs: number): Promise<void> {
    const { clock, random, trail } = this.stage
    for (let leftMs = delayMs; leftMs > 0; leftMs -= STEP_MS) {
      await clock.advance(STEP_MS)
      this.faults.tend()
      for (const machine of this.site.machines) {
        const { disk } = machine
        trail.count(disk.opCount)
        if (this.#slowed.has(disk)) continue
        this.#slowed.add(disk)
        // other jobs act between the steps of a commit
        disk.slowDown(
          isStep,
          () => new Promise((resolve) => void machine.clock.after(randomBelow(random, 10), resolve)),
        )
      }
    }
  }

  async until(missing: () => Promise<string | undefined> | string | undefined): Promise<void> {
    const { clock } = this.stage
    for (const endMs = clock.monoMs() + WAIT_MS_MAX; ; await this.advance(STEP_MS)) {
      const text = await missing()
      if (text === undefined) return
      assert(clock.monoMs() < endMs, text)
    }
  }

  async finish<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false
    void Promise.allSettled([work]).then(() => {
      isDone = true
    })
    await this.until(() => (isDone ? undefined : `I14: a call never ends: ${this.site.problem}`))
    return work
  }

  /** A reading may fail, but must skip nothing. */
  async #readDamaged(): Promise<void> {
    this.bucket.damage(INTERVAL_MS)
    await this.finish(this.load.audit())
    if (this.site.leading?.system?.broker?.tiering?.status().faults.length)
      this.stage.tally.add('reading of a damaged object')
  }

  /** I58 */
  #unsettled(): string | undefined {
    const { last, orphans } = this.bucket.ledger
    const end = last?.manifest.snapshot?.log.end
    for (const { address, system } of this.site.machines) {
      const status = system?.broker?.tiering?.status()
      if (!status || status.role === 'waiting' || status.problem !== undefined)
        return `I58: ${address} is ${status?.role}: ${status?.problem}`
      if (status.lagBytes > 0 || system?.broker?.store.confirmedEnd !== end)
        return `I58: the archive ends at ${end}, unlike the log of ${address}`
    }
    return orphans.length > 0 ? `I58: nothing deletes ${orphans}` : undefined
  }
}
