import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { messageOf } from '#ternmq/base/errors.ts'
import type { TierVerifyResult } from '#ternmq/tiering/tools/verify.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { type Cluster, startCluster } from '../harness/cluster.ts'
import { eventually, until } from '../harness/eventually.ts'
import { Ending, type TestEnd } from '../harness/test-end.ts'
import { startProgram } from './java-clients.ts'
import type { Ask } from './java-program.ts'
import type { S3Server } from './s3-server.ts'
import type { Scenarios, Sizes } from './scenarios.ts'
import { replaceStore, type TierPlace, tierCommand, tierMetric } from './tier-probes.ts'

/** Sorts, uploads, folds and sweeps happen all the time, so that kills hit them. */
const SETTINGS = {
  ...{ mappedFileSizeCommitLog: 512 * 1024, mappedFileSizeConsumeQueue: 20_000 },
  ...{ maxHashSlotNum: 1000, maxIndexNum: 4000, fileReservedTime: 0 },
  ...{ tieredStoreUploadIntervalMs: 100, tieredStoreDeleteDelayMs: 1000, tieredStoreIndexEntries: 40 },
}
const RAFT_PART = 1 / 4
const REPLACEMENT_CYCLES = 8
/** Few enough to be sorted within the wait for the sweep. */
const UNSORTED_FILES_MAX = 8

type Shape = 'single' | 'raft'

interface Scene {
  readonly t: TestEnd
  readonly cluster: Cluster
  readonly place: TierPlace
  /** Runs a command of java/Kills.java. */
  readonly load: Ask
}

export function killChecks(server: S3Server, { kills }: Sizes, run: TestEnd): Scenarios {
  if (kills === 0 || server.kind === 'garage') return {}
  const inGroup = Math.ceil(kills * RAFT_PART)
  let java: { readonly ending: Ending; readonly load: Ask } | undefined
  run.after(() => java?.ending.run())
  const check = async (t: TestEnd, shape: Shape, count: number): Promise<string> => {
    const ending = java?.ending ?? new Ending()
    java ??= { ending, load: await startProgram(ending, 'Kills') }
    try {
      return await checkKills({ t, load: java.load }, server, shape, count)
    } catch (error) {
      // the JVM has ended, or is still sending
      java = undefined
      await ending.run()
      throw error
    }
  }
  return {
    [`${kills - inGroup} kills of a lone broker, with replacements`]: (t) =>
      check(t, 'single', kills - inGroup),
    [`${inGroup} kills in a Raft group, with two owners`]: (t) => check(t, 'raft', inGroup),
  }
}

async function checkKills(
  { load, t }: Pick<Scene, 'load' | 't'>,
  server: S3Server,
  shape: Shape,
  kills: number,
): Promise<string> {
  const place = { server, url: server.newUrl() }
  const settings = { ...SETTINGS, tieredStoreUrl: place.url }
  const cluster = await startCluster({
    t,
    shape,
    settings,
    protocols: ['kafka'],
    environment: server.environment,
  })
  const client = await cluster.client()
  for (const topic of ['remoting', 'kafka']) await client.admin.createTopic({ topic, queueCount: 2 })
  await load(
    `start ${cluster.namesrv} ${cluster.brokers.map(({ host, ports }) => `${host}:${ports.kafka}`).join()}`,
  )
  const scene = { t, cluster, place, load }
  let cycle = 1
  try {
    await until(async () => (await tierMetric(await cluster.leader(), 'history_bytes')) > 0)
    for (; cycle <= kills; cycle++) await (shape === 'raft' ? killInGroup : killLone)(scene, cycle)
    await load('acknowledged')
    await load('stop')
    return await checkEnd(scene)
  } catch (cause) {
    const logs = cluster.brokers.map(({ address, process }) => `${address}: ${process.tail}`)
    throw new Error([`cycle ${cycle}: ${messageOf(cause)}`, ...logs].join('\n'), { cause })
  }
}

/** Some lives are long enough for a sweep. */
async function runForAWhile(load: Ask): Promise<void> {
  await load('acknowledged')
  await pause(randomInt(randomInt(5) === 0 ? 2500 : 500))
}

async function kill(broker: BrokerProcess): Promise<void> {
  assert.ok(broker.isAlive, `${broker.address} has ended by itself`)
  await broker.kill()
}

async function killLone({ cluster, load, place, t }: Scene, cycle: number): Promise<void> {
  const broker = cluster.broker()
  await runForAWhile(load)
  await kill(broker)
  if (cycle % REPLACEMENT_CYCLES === 2)
    await load(`forget ${(await replaceStore(t, place, broker)).missingAfterMs}`)
  await broker.start()
}

/** In turns: kills the owner; lets it wake up beside its successor, and kills any member. */
async function killInGroup({ cluster: { brokers }, load }: Scene, cycle: number): Promise<void> {
  let victim = await ownerAmong(brokers)
  await runForAWhile(load)
  if (cycle % 2 === 0) {
    victim.process.signal('SIGSTOP')
    await ownerAmong(brokers.filter((broker) => broker !== victim))
    await runForAWhile(load)
    victim.process.signal('SIGCONT')
    await runForAWhile(load)
    victim = brokers[randomInt(brokers.length)] ?? victim
  }
  await kill(victim)
  await victim.start()
}

function ownerAmong(brokers: readonly BrokerProcess[]): Promise<BrokerProcess> {
  const find = async (): Promise<BrokerProcess | false> => {
    for (const broker of brokers) if (await tierMetric(broker, 'is_owner')) return broker
    return false
  }
  return eventually(find, { what: 'an owner of the bucket', everyMs: 100 })
}

/** Short lives leave a backlog in the log. While the broker sorts it, some upload is always under way. */
async function awaitSorted({ dir }: BrokerProcess): Promise<void> {
  const count = (): number => readdirSync(join(dir, 'commitlog')).length
  for (let left = count(); left > UNSORTED_FILES_MAX; left = count())
    await until(() => count() < left, { what: `one of ${left} log files is sorted` })
}

/** Reads after the sweep, which must not have deleted a live object. */
async function checkEnd({ cluster, load, place, t }: Scene): Promise<string> {
  const leader = await cluster.settled()
  await awaitSorted(leader)
  const verify = async (...flags: string[]): Promise<TierVerifyResult> =>
    (await tierCommand<{ brokers: [TierVerifyResult] }>(t, place, leader.dir, ['verify', ...flags]))
      .brokers[0]
  const checkSwept = async (): Promise<void> => {
    assert.equal(await tierMetric(leader, 'upload_lag_bytes'), 0)
    assert.equal((await verify()).unneededObjects, 0)
  }
  await eventually(checkSwept, { what: 'a bucket without orphans', everyMs: 1000 })
  const { objects, problems } = await verify('--full')
  assert.deepEqual(problems, [])
  const before = await tierMetric(leader, 'transferred_bytes_total', 'get')
  const counts = await load('check')
  const bytes = (await tierMetric(leader, 'transferred_bytes_total', 'get')) - before
  assert.ok(bytes > 0, 'no message came from the bucket')
  return `${counts} messages acknowledged, ${Math.round(bytes / 2 ** 20)} MiB of them from ${objects} objects`
}
