import assert from 'node:assert/strict'
import { Job } from '#ternmq/backup/job.ts'
import { MqError } from '#ternmq/base/errors.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { backupSettingsOf } from '#ternmq/server/cli/backup-settings.ts'
import { bucketSettingsOf } from '#ternmq/server/config/tier-settings.ts'
import type { Run, Segment } from '#ternmq/store/segments/run.ts'
import { restoreFromTier } from '#ternmq/tiering/tools/restore-tier.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { draw } from '../draw.ts'
import type { RetentionSite } from '../retention/retention-site.ts'
import { DELETE_DELAY_MS, INTERVAL_MS, noteEvent, oneOf } from './stage.ts'
import type { TieringRun } from './tiering-run.ts'

/** What happens in a run besides its faults. */
export const stories = { plain, stranger, replacement, emptyReplica, failover } as const

/** Time in which a new owner sweeps what the former one knows. */
const SWEEP_MS = 3 * DELETE_DELAY_MS
const MISSED_TOPIC = 'missed'

async function plain(run: TieringRun): Promise<void> {
  await run.begin()
}

/** I59: an empty or copied store with the same URL writes nothing. */
async function stranger(run: TieringRun): Promise<void> {
  const { stage } = run
  await run.begin()
  await untilArchived(run)
  const { machine } = spareOf(run)
  const isCopy = randomBelow(stage.random, 3) > 0
  noteEvent(stage, isCopy ? 'copied store' : 'empty store')
  if (isCopy) machine.replaceDisk(run.leader.disk)
  machine.start()
  const status = () => machine.system?.broker?.tiering?.status()
  await run.until(() =>
    status()?.problem?.includes('belongs to')
      ? undefined
      : `I59: a second store is ${status()?.role}: ${status()?.problem}`,
  )
  const { delete: deletions, put } = status()?.requests ?? assert.fail()
  assert.equal(put.count + deletions.count, 0, 'I59: a second store has changed the bucket')
  await run.finish(run.stop(machine))
}

async function replacement(run: TieringRun): Promise<void> {
  await run.begin()
  await untilArchived(run)
  await interrupt(run)
  await replace(run, draw(run.stage.random, { dead: 1, paused: 1, running: 1 }))
}

/** I60: a replacement has all that was acknowledged before its snapshot. I59: the former owner refuses sends. */
async function replace(run: TieringRun, fate: 'dead' | 'paused' | 'running'): Promise<void> {
  const former = run.site
  const { machine, site } = spareOf(run)
  noteEvent(run.stage, `replacement of a ${fate} owner`)
  for (const each of former.machines) {
    if (fate === 'dead') each.retire()
    if (fate === 'paused') each.process.pause()
  }
  await run.until(() => run.finish(restore(run, machine)))
  machine.renew()
  machine.start()
  run.site = site
  await run.resume()
  await run.advance(fate === 'paused' ? SWEEP_MS : INTERVAL_MS)
  if (fate === 'dead') return
  run.faults.stop()
  for (const { process } of former.machines) process.resume()
  await run.until(() =>
    former.leading?.system?.refusal?.includes('taken over')
      ? undefined
      : `I59: the former owner does not refuse sends: ${former.problem}`,
  )
  for (const each of former.machines) each.retire()
}

/** @returns why it must be repeated */
async function restore(
  { bucket, load, stage }: TieringRun,
  machine: ServerMachine,
): Promise<string | undefined> {
  const { host } = machine
  const { values } = await machine.loadConfig()
  try {
    const { problems, stores } = await restoreFromTier(host, new Job({ clock: host.clock }), {
      config: backupSettingsOf(host, values),
      configFile: undefined,
      acceptsDamage: false,
      open: (folder) => bucket.bucketsOf(machine)(bucketSettingsOf(values), folder),
    })
    assert.deepEqual(problems, [])
    for (const { snapshot } of stores) load.loseFrom(snapshot.atMs)
    return undefined
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    noteEvent(stage, 'repeated restore', { error: error.message })
    bucket.faultShare /= 2
    return `I60: the restore fails: ${error.message}`
  }
}

/** I62: a replica with an empty disk copies no intact history. */
async function emptyReplica(run: TieringRun): Promise<void> {
  const { bucket, site, stage } = run
  await run.begin()
  await untilArchived(run)
  const machine =
    oneOf(
      stage.random,
      site.machines.filter((each) => each !== run.leader),
    ) ?? assert.fail()
  const history = segmentsOf(run.leader).filter(({ isRemote }) => isRemote)
  // another replica may still have the records of a damaged object
  const runs = history.flatMap((segment) => (bucket.damaged.has(segment.object) ? [] : segment.runs))
  noteEvent(stage, runs.length > 0 ? 'empty replica with history' : 'empty replica', { on: machine.address })
  if (randomBelow(stage.random, 3) === 0) bucket.cutOff([machine], SWEEP_MS)
  site.replace(machine)
  await run.until(() => {
    const local = segmentsOf(machine).flatMap((each) => (each.isRemote ? [] : each.runs))
    // a lagging follower still has the records that the leader has since deleted, and taken out of the history
    const isDeleted = ({ end, queueId, topic }: Run): boolean =>
      end <= (site.leading?.system?.broker?.retained.starts.of({ topic, queueId }) ?? 0)
    for (const own of local.filter((each) => each.bytes > 0 && !isDeleted(each)))
      assert(
        !runs.some(({ lastPosition, topic }) => topic === own.topic && lastPosition === own.lastPosition),
        `I62: ${machine.address} has copied the history of ${own.topic} from ${own.from}`,
      )
    return site.problem
  })
  run.faults.start()
  await run.advance(SWEEP_MS)
}

/** I60: a lagging slave is promoted with all of the archive, or is refused. Its master continues after a pause. */
async function failover(run: TieringRun): Promise<void> {
  const { bucket, faults, load, site, stage } = run
  const [master = assert.fail(), slave = assert.fail()] = site.machines
  faults.isAsync = true
  for (const each of site.machines) each.configure({ inSyncReplicas: '1', strictReplication: 'false' })
  master.configure({ brokerRole: 'ASYNC_MASTER' })
  await run.begin()
  await untilArchived(run)
  for (const other of [slave, site.namesrv]) stage.network.partition(master.address, other.address)
  const partedMs = stage.clock.nowMs()
  master.system?.broker?.topics.ensure(MISSED_TOPIC, { readQueueNums: 1, writeQueueNums: 1 })
  await run.advance(oneOf(stage.random, [0, 400, 1000, 4000]) ?? 0)
  await interrupt(run)
  master.process.pause()
  const { atMs, log } = bucket.ledger.last?.manifest.snapshot ?? assert.fail()
  const lags = (slave.system?.broker?.store.log.end ?? 0) < log.end
  stage.network.refuse(master.address, true)
  // the slave's connection can stay open
  for (const other of [slave, site.namesrv].slice(randomBelow(stage.random, 2)))
    stage.network.reset(master.address, other.address)
  const { process, system } = master
  master.system = undefined
  let refusal: string | undefined
  await run.until(async () => {
    if (site.leading === slave) return undefined
    refusal = await run.finish(site.handTo(slave, false))
    return refusal?.includes('tier restore') ? undefined : `the slave is not promoted: ${refusal}`
  })
  noteEvent(
    stage,
    site.leading ? `promotion of a ${lags ? 'lagging' : 'current'} slave` : 'refused promotion',
    { refusal },
  )
  if (!site.leading) return replace(run, 'dead')
  assert(
    atMs <= partedMs || slave.system?.broker?.topics.get(MISSED_TOPIC),
    'I60: the promoted slave lacks a topic of the archive',
  )
  load.loseFrom(atMs)
  await run.finish(load.start())
  await run.advance(SWEEP_MS)
  process.resume()
  await run.advance(SWEEP_MS)
  assert.notEqual(system?.broker?.tiering?.status().role, 'owner', 'I59: the former master owns the bucket')
  site.replace(master)
  stage.network.refuse(master.address, false)
  stage.network.healAll()
}

/** Stops the clients, mostly while the owner is in the middle of a round. */
async function interrupt(run: TieringRun): Promise<void> {
  const { bucket, faults, load, site } = run
  faults.aim('outage', () => bucket.cutOff([site.leading ?? []].flat(), INTERVAL_MS))
  await run.advance(INTERVAL_MS)
  faults.stop()
  await run.finish(load.stop())
}

async function untilArchived(run: TieringRun): Promise<void> {
  await run.recover()
  await run.until(() =>
    run.bucket.ledger.last?.manifest.snapshot ? run.site.problem : 'there is no snapshot',
  )
}

function segmentsOf(machine: ServerMachine | undefined): readonly Segment[] {
  return machine?.system?.broker?.store.segments.all ?? []
}

function spareOf(run: TieringRun): { site: RetentionSite; machine: ServerMachine } {
  const site = run.newSite({ shape: 'single', host: '10.0.0.4' })
  return { site, machine: site.machines[0] ?? assert.fail() }
}
