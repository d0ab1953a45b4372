import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from '#ternmq/client/index.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { Auditor, assertNothingLost, assertSound } from './audit.ts'
import { smallFiles } from './fault-store.ts'
import { History } from './history.ts'
import type { Lab } from './lab.ts'
import { Load } from './load.ts'
import { DISK_NEEDS, SmallDisk } from './small-disk.ts'
import type { Suite } from './suite.ts'

const MIB = 1024 * 1024
const TOPICS = ['full-one', 'full-two']
const CYCLES = 3
const BALLAST_BYTES = 8 * MIB
const DISK_BYTES = 48 * MIB

/**
 * Maximum time until a broker accepts messages again after space was freed (reliability goal G11).
 */
const WRITABLE_MS_MAX = 5000
const FULL_MS_MAX = 120_000

/** How long to run the broker that deletes old files by itself. */
const MAKING_ROOM_MS = 30_000

/** Disables all limits by disk usage, so that only a failed write reveals a full disk. */
const noRatios = {
  diskSpaceWarningLevelRatio: '100',
}

/**
 * Fills a real file system, frees space again, and checks the responses that clients receive (R16).
 */
export const fullDisk: Suite = {
  name: 'full-disk',
  about:
    'a small ext4 is filled and freed: sends fail with code 14, reads and commits continue, no restart is needed',
  needs: DISK_NEEDS,
  async run(lab) {
    await fillAndFree(lab)
    await lab.check('a broker with cleanFileForciblyEnable=true deletes old files', () => makesRoom(lab))
  },
}

async function fillAndFree(lab: Lab): Promise<void> {
  const count = lab.cycles(CYCLES)
  const disk = SmallDisk.make(lab, DISK_BYTES + (count + 1) * BALLAST_BYTES)
  for (let i = 0; i <= count; i++) disk.addBallast(BALLAST_BYTES)
  const dir = join(disk.dir, 'store')
  const settings = { ...smallFiles, ...noRatios }
  let broker = await lab.broker({ dir, settings })
  const client = await lab.client(broker)
  const history = new History('full')
  const load = new Load(client, history, { topics: TOPICS, concurrency: 16 })
  const auditor = new Auditor(history)
  for (let cycle = 1; cycle <= count; cycle++) {
    await lab.check(
      `with a full disk, sends are refused, reads and commits work, cycle ${cycle}`,
      async () => {
        // the first refusals can end by themselves, when the broker has sorted its log
        const isRefusing = async (): Promise<{ refusal: string; reason: unknown }> => {
          const refusal = await untilFull(load)
          const { status, reason } = await broker.readiness()
          if (status !== 503) throw new Error(`/readyz returned ${status}, expected 503`)
          return { refusal, reason }
        }
        const { reason, refusal } = await eventually(isRefusing, { withinMs: FULL_MS_MAX })
        const report = await auditor.check(client, TOPICS, true)
        assertSound(report)
        assertNothingLost(report)
        await commits(client, cycle)
        return `"${refusal}", reason of /readyz: "${reason}", ${report.readCount} messages read`
      },
    )
    await lab.check(`sends work again when space was freed, cycle ${cycle}`, async () => {
      disk.dropBallast()
      const tookMs = await load.waitForAck(WRITABLE_MS_MAX)
      if (!broker.isAlive) throw new Error('the broker ended')
      return `after ${tookMs} ms, without a restart`
    })
  }
  await lab.check(
    'a broker that was killed with a full disk starts again and delivers messages',
    async () => {
      await untilFull(load)
      await load.stop()
      await broker.kill()
      await lab.close(client)
      broker = await lab.broker({ dir, settings, ports: broker.ports })
      const nextClient = await lab.client(broker)
      const report = await new Auditor(history).check(nextClient, TOPICS)
      assertSound(report)
      assertNothingLost(report)
      const again = new Load(nextClient, history, { topics: TOPICS, concurrency: 2 })
      await untilFull(again)
      disk.dropBallast()
      const tookMs = await again.waitForAck(WRITABLE_MS_MAX)
      await again.stop()
      await lab.close(nextClient)
      const { startMs } = await broker.process.logged('ready')
      return `started in ${startMs} ms, ${report.readCount} read, sends accepted ${tookMs} ms after space was freed`
    },
  )
  await broker.stop()
}

/**
 * Checks that the broker deletes unexpired files and accepts messages again, and that only the
 * oldest messages are missing.
 */
async function makesRoom(lab: Lab): Promise<string> {
  const disk = SmallDisk.make(lab, DISK_BYTES)
  const broker = await lab.broker({
    dir: join(disk.dir, 'store'),
    settings: { ...smallFiles, cleanFileForciblyEnable: 'true' },
  })
  const client = await lab.client(broker)
  const history = new History('room')
  const load = new Load(client, history, { topics: TOPICS, concurrency: 16 })
  await untilFull(load)
  await pause(MAKING_ROOM_MS)
  await load.waitForAck(FULL_MS_MAX)
  await load.stop()
  const report = await new Auditor(history).check(client, TOPICS)
  await lab.close(client)
  assertSound(report)
  assertNothingLost(report)
  const deletedCount = deletedFiles(broker)
  if (deletedCount === 0) throw new Error('no file was deleted')
  await broker.stop()
  return `${load.ackedCount} acknowledged, ${deletedCount} log files deleted, the other ${report.readCount} messages are complete`
}

/**
 * Sends until the broker refuses a message.
 * @returns the message of the error
 */
async function untilFull(load: Load): Promise<string> {
  const isFull = ({ responseCode }: { responseCode: number | undefined }): boolean =>
    responseCode === ResponseCode.SERVICE_NOT_AVAILABLE
  return (await load.waitForRefusal(isFull, FULL_MS_MAX)).message
}

/**
 * Commits an offset and reads it back.
 * @throws Error if it was not stored
 */
async function commits(client: Client, cycle: number): Promise<void> {
  const group = 'full-group'
  await using consumer = client.litePull({ group, from: 'earliest', autoCommit: false })
  const [queue] = await consumer.queuesOf(TOPICS[0] ?? '')
  if (!queue) throw new Error('the topic has no queue')
  await consumer.assign([queue])
  await consumer.seek(queue, cycle)
  await consumer.pull({ max: 1, waitMs: 5000 })
  await consumer.commit()
  const committed = (await client.admin.committedOffset(group, queue)) ?? 0
  if (committed <= cycle) throw new Error(`the committed offset is ${committed}, expected more than ${cycle}`)
}

function deletedFiles(broker: BrokerProcess): number {
  return broker.process.log().filter(({ msg }) => msg === 'log file deleted').length
}
