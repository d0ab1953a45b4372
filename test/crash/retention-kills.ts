import assert from 'node:assert/strict'
import { existsSync, readdirSync, statSync, watch } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { LOG_FOLDER } from '#ternmq/store/files/store-layout.ts'
import { segmentDirIn } from '#ternmq/store/segments/segment-files.ts'
import { silentLog } from '#ternmq/store/test-kit/test-store.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import type { TestEnd } from '../harness/test-end.ts'
import { LeaderLink, type LinkParts, type Seat } from '../simulation/retention/leader-link.ts'
import { loadSettings, RetentionLoad } from '../simulation/retention/retention-load.ts'
import { Tally } from '../simulation/tally.ts'

const PAUSE_MS_MAX = 200
const POLL_MS = 500
const WAIT_MS_MAX = 180_000

/** Kills one broker while it sorts and compacts. @returns a summary */
export async function runRetentionKills(
  t: TestEnd,
  { cycles, seed = 'kills' }: { readonly cycles: number; readonly seed?: string | undefined },
): Promise<string> {
  const broker = await BrokerProcess.start(t, { protocols: ['kafka'], settings: loadSettings })
  const seat = { host: broker.host, port: broker.ports.broker, kafkaPort: broker.ports.kafka }
  const kills = new RetentionKills(t, { seed, seats: [seat], leader: async () => seat })
  await kills.start()
  for (let cycle = 0; cycle < cycles; cycle++) {
    await kills.whileWriting(broker.dir, () => broker.kill())
    await broker.start()
  }
  return kills.audit([broker.dir])
}

interface Options extends Pick<LinkParts, 'leader'> {
  readonly seed: string
  /** Of all replicas. */
  readonly seats: readonly Seat[]
}

/** Runs the load and the checks of the simulation `retention` with real processes. */
export class RetentionKills {
  readonly #tally = new Tally()
  readonly #random: SeededRandom
  readonly #seats: readonly Seat[]
  readonly #load: RetentionLoad
  readonly #operator: LeaderLink

  constructor(t: TestEnd, { leader, seats, seed }: Options) {
    const access = { host: realHost(silentLog), leader }
    this.#random = new SeededRandom(seed)
    this.#seats = seats
    this.#load = new RetentionLoad({
      ...access,
      random: this.#random.fork('load'),
      tally: this.#tally,
      brokerMs: Number.POSITIVE_INFINITY,
    })
    this.#operator = new LeaderLink(access)
    t.after(() => Promise.all([this.#load.close(), this.#operator.close()]))
  }

  start(): Promise<void> {
    return this.#finish('the creation of topics', this.#load.start(PAUSE_MS_MAX))
  }

  /** Begins a fault as soon as this store has created, written or deleted segment files a few times. */
  async whileWriting(dir: string, fault: () => Promise<unknown>): Promise<void> {
    const folder = segmentDirIn(LOG_FOLDER.pathIn(dir))
    const readings = this.#tally.of('reading')
    await this.#until(() =>
      this.#tally.of('reading') > readings + 3 ? undefined : 'clients make no progress',
    )
    await this.#until(() => (existsSync(folder) ? undefined : 'nothing is sorted'))
    let left = randomBelow(this.#random, 12)
    const watcher = watch(folder)
    const ended = new Promise((resolve) => watcher.on('change', () => left-- === 0 && resolve(fault())))
    await this.#finish('the fault', ended).finally(() => watcher.close())
    this.#tally.add('fault')
  }

  /** Ends the load, reads all at the present leader, and checks the size of these stores. @returns a summary */
  async audit(dirs: readonly string[]): Promise<string> {
    const load = this.#load
    const storeBytes = (): number => Math.max(...dirs.map(recordBytesIn))
    await this.#finish('the load', load.stop())
    await this.#until(async () => (await load.audit()) ?? load.excessOf(storeBytes()))
    return `${this.#tally.of('fault')} faults, ${this.#tally.of('reading')} readings; ${storeBytes()} bytes stored for ${load.liveBytes} live ones`
  }

  /** The periodic passes of a broker are too rare for so short a run, so this requests more. */
  async #until(missing: () => Promise<string | undefined> | string | undefined): Promise<void> {
    for (const endMs = performance.now() + WAIT_MS_MAX; ; await pause(POLL_MS)) {
      this.#load.check()
      const text = await missing()
      if (text === undefined) return
      assert(performance.now() < endMs, text)
      await Promise.all(
        this.#seats.map((seat) => this.#operator.rocketmqAt(seat, RequestCode.DELETE_EXPIRED_COMMITLOG)),
      )
    }
  }

  async #finish(what: string, work: Promise<unknown>): Promise<void> {
    let missing: string | undefined = `${what} does not end`
    const done = (): void => {
      missing = undefined
    }
    await Promise.all([work.finally(done), this.#until(() => missing)])
  }
}

/** The size of all log files and segments. */
function recordBytesIn(dir: string): number {
  return [LOG_FOLDER.pathIn(dir), segmentDirIn(LOG_FOLDER.pathIn(dir))]
    .flatMap((folder) =>
      readdirSync(folder).map((name) => statSync(join(folder, name), { throwIfNoEntry: false })),
    )
    .reduce((sum, stat) => sum + (stat?.isFile() ? stat.size : 0), 0)
}
