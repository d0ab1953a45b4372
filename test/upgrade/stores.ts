import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { eventually, until } from '../harness/eventually.ts'
import { testFolder } from '../harness/test-end.ts'
import { tierMetric } from '../tiering/tier-probes.ts'
import { backUp, bucketFormatOf, newBucket, restoreBackup, restoreTier } from './copies.ts'
import { clientAt, Group, PATIENT, SETTINGS, type Shape } from './group.ts'
import { formatOf, foundCatalogue, raiseLevel } from './levels.ts'
import { RELEASES, type Release, THIS_BUILD, V0_1, V0_2, V0_12 } from './releases.ts'
import { listedPorts } from './samples/kafka.ts'
import { createQueue } from './samples/rocketmq.ts'
import type { Check } from './samples/sample.ts'
import { allOf, writeSamples } from './samples/samples.ts'
import type { Scenario } from './scenario.ts'

/** A store that a release writes. */
interface Store {
  readonly release: Release
  readonly level: number
  readonly end: 'stop' | 'kill'
  readonly shape?: Shape
  /** Default: true. */
  readonly hasUsers?: boolean
  /** The level of its catalogue. Default: it has none. */
  readonly catalogue?: number
  /** Whether a first set of samples is moved from the log into segments. */
  readonly isSorted?: boolean
  /** The format of its bucket. Default: no tiered storage. */
  readonly bucket?: number
  /** The formats of its backups, by their place. */
  readonly backups?: { readonly folder?: number; readonly bucket?: number }
}

/** `--full` adds the other end of each. */
const STORES: readonly Store[] = [
  { release: V0_1, level: 1, end: 'kill' },
  { release: V0_2, level: 1, end: 'kill', backups: { folder: 1 } },
  { release: V0_2, level: 1, end: 'kill', shape: 'master-slave', hasUsers: false, backups: { folder: 1 } },
  { release: V0_2, level: 1, end: 'kill', shape: 'raft', hasUsers: false, backups: { folder: 1 } },
  { release: V0_12, level: 1, end: 'kill', backups: { folder: 1, bucket: 3 } },
  { release: V0_12, level: 2, end: 'stop' },
  { release: V0_12, level: 3, end: 'kill' },
  { release: V0_12, level: 4, end: 'stop' },
  { release: V0_12, level: 5, end: 'kill', isSorted: true },
  { release: V0_12, level: 6, end: 'stop' },
  { release: V0_12, level: 7, end: 'kill', catalogue: 7 },
  { release: V0_12, level: 8, end: 'stop', catalogue: 8 },
  { release: V0_12, level: 9, end: 'stop', hasUsers: false, bucket: 1 },
  { release: V0_12, level: 10, end: 'kill', catalogue: 7 },
  { release: V0_12, level: 11, end: 'stop', isSorted: true, backups: { folder: 2, bucket: 4 } },
  { release: V0_12, level: 11, end: 'kill', isSorted: true, bucket: 2, backups: { folder: 3 } },
]

/** Below it, no feature raises the format. */
const FIRST_FEATURE_LEVEL = 4

export const storeScenarios: readonly Scenario[] = [
  ...STORES.flatMap((store) => [
    scenarioOf(store),
    { ...scenarioOf({ ...store, end: store.end === 'kill' ? 'stop' : 'kill' }), isLong: true },
  ]),
  { release: V0_1, name: 'a store that each release has written in turn', run: openInherited },
  ...RELEASES.map((release) => ({
    release,
    name: 'timers, retries, pops, transactions and users, hours and years later',
    isLong: release !== RELEASES.at(-1),
    run: (t: TestContext) => openLedger(t, release),
  })),
]

function scenarioOf(store: Store): Scenario {
  const { backups = {}, bucket, catalogue, end, isSorted, level, release, shape } = store
  const facts = [
    `level ${level}`,
    shape,
    catalogue && `a catalogue of level ${catalogue}`,
    isSorted && 'segments',
    bucket && `a bucket of format ${bucket}`,
    ...Object.entries(backups).map(([place, format]) => `a backup of format ${format} in a ${place}`),
    end === 'kill' ? 'after kill -9' : 'after a clean stop',
  ]
  return { release, name: facts.filter(Boolean).join(', '), run: (t) => openStore(t, store) }
}

async function openStore(t: TestContext, store: Store): Promise<void> {
  const { backups = {}, bucket, end, level, release } = store
  const group = await startAtLevel(t, store)
  const check = await fill(group, store)
  const read = async (opened: Group): Promise<void> => {
    await eventually(() => opened.expectLevel(level), { everyMs: 200 })
    await check(await opened.site())
  }
  const made = []
  for (const place of ['folder', 'bucket'] as const) {
    if (backups[place] === undefined) continue
    made.push(await backUp(t, release, group, place))
    assert.equal(made.at(-1)?.format, backups[place])
  }
  if (bucket) await uploaded(group)
  await group.end(end)
  if (release !== V0_1) assert.equal(formatOf(group.broker()).format, level < FIRST_FEATURE_LEVEL ? 1 : level)

  // a copy of the bucket needs a source that does not run
  const copies = []
  for (const backup of made) copies.push(await restoreBackup(t, group, backup))
  if (bucket) {
    assert.equal(bucketFormatOf(group), bucket)
    copies.push(await restoreTier(t, group))
  }
  await group.start(THIS_BUILD)
  for (const copy of copies) {
    // the original runs too, and must get no clients of the copy
    const site = await copy.site()
    assert.deepEqual(await listedPorts(site), [site.ports.kafka])
    await read(copy)
    await copy.end('stop')
  }
  await read(group)
  if (bucket && store.isSorted) assert.ok((await tierMetric(group.broker(), 'requests_total', 'get')) > 0)
  await group.cli.json('cluster', 'upgrade', '--yes')
  await group.expectLevel(THIS_BUILD.level)
  await group.end('stop')
}

/** A new store has the highest level of its release. Any other begins with a release that has no levels. */
async function startAtLevel(t: TestContext, store: Store): Promise<Group> {
  const { bucket, catalogue, hasUsers = true, level, release, shape = 'single' } = store
  const tier = { tieredStoreUrl: newBucket(t), tieredStoreUploadIntervalMs: 200, fileReservedTime: 0 }
  const options = { shape, hasUsers, settings: bucket ? tier : {} }
  if (level === release.level && !catalogue) return Group.start(t, release, options)
  const group = await Group.create(t, release, options)
  const first = group.switchTo(V0_2, group.broker())
  const withoutTier = Object.fromEntries(Object.keys(tier).map((name) => [name, undefined]))
  await group.broker().start({ ...first, settings: { ...first.settings, ...withoutTier } })
  await group.cli.json('topic', 'create', 'first')
  await group.restart(release)
  if (level > 1) await raiseLevel(await group.site(), level)
  if (catalogue) await foundCatalogue(await group.site(), catalogue)
  return group
}

async function fill(group: Group, { isSorted, level }: Store): Promise<Check> {
  const site = await group.site()
  const first = await writeSamples(site, level, isSorted)
  if (!isSorted) return first
  // the deletion leaves so little in the first log files that the broker sorts the rest into segments
  await using client = await clientAt(site)
  const { topic } = await createQueue(site, client, 'filler')
  const body = randomBytes(SETTINGS.mappedFileSizeCommitLog / 4)
  for (let i = 0; i < 12; i++) await client.producer(PATIENT).send({ topic, body })
  await group.cli.json('topic', 'delete', topic, '--yes')
  const firstFile = join(group.broker().dir, 'commitlog', '0'.repeat(20))
  const isMoved = async (): Promise<boolean> => {
    await group.cli.json('broker', 'clean-log')
    return !existsSync(firstFile)
  }
  await eventually(isMoved, { what: 'the deletion of the first log file', everyMs: 200 })
  assert.ok(formatOf(group.broker()).used.includes('segments'))
  return allOf([first, await writeSamples(site, level)])
}

/** Waits until the bucket has a snapshot that began after this call. */
async function uploaded(group: Group): Promise<void> {
  const site = await group.site()
  await using client = await clientAt(site)
  const { topic } = await createQueue(site, client, 'last')
  await client.producer(PATIENT).send({ topic, body: 'last' })
  await until(async () => (await tierMetric(group.broker(), 'upload_lag_bytes')) === 0, { everyMs: 200 })
}

async function openInherited(t: TestContext): Promise<void> {
  const group = await Group.create(t, V0_1, { hasUsers: true })
  const checks: Check[] = []
  for (const release of RELEASES) {
    await group.start(release)
    if (release.level > 1) await raiseLevel(await group.site(), release.level)
    checks.push(await writeSamples(await group.site(), release.level))
    await group.end('stop')
  }
  await group.start(THIS_BUILD)
  await group.cli.json('cluster', 'upgrade', '--yes')
  await allOf(checks)(await group.site())
}

/** Runs the tests of the committed store of 0.1.0 on one that the release writes now. */
async function openLedger(t: TestContext, { dir }: Release): Promise<void> {
  const folder = testFolder(t)
  const node = (file: string, ...args: string[]) =>
    promisify(execFile)(process.execPath, [fileURLToPath(new URL(file, import.meta.url)), ...args], {
      env: { PATH: process.env.PATH, STORE_FIXTURE: folder },
    }).catch((error) => assert.fail(`${error.message}${error.stdout}`))
  await node('../store-format/run.js', dir, folder)
  assert.match((await node('../e2e/store-format.test.js')).stdout, /pass [1-9]\d*\n. fail 0\n/)
}
