import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from '#ternmq/client/index.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { until } from '../harness/eventually.ts'
import { Auditor, assertNothingLost, assertSound } from './audit.ts'
import { smallFiles } from './fault-store.ts'
import { History } from './history.ts'
import type { Lab } from './lab.ts'
import { DISK_NEEDS } from './small-disk.ts'
import type { Suite } from './suite.ts'
import { ThinDisk } from './thin-disk.ts'

const TOPIC = 'thin'
const WAIT_MS_MAX = 60_000
const FLUSH_INTERVAL_MS = 3000

/**
 * Messages per queue: enough that the broker removes queue entries from memory which it has written
 * to files.
 */
const QUEUE_COUNT = 1200

const SENDS_AT_ONCE = 50

/**
 * Makes the device fail after the file system has accepted writes, and checks that the broker
 * writes the data again.
 */
export const failedSync: Suite = {
  name: 'failed-sync',
  about:
    'ext4 on a device that fails for a moment: all acknowledged messages are kept after a kill and a new mount',
  needs: [...DISK_NEEDS, 'losetup', 'dd'],
  async run(lab) {
    await lab.check('a broker continues after a failed sync and loses nothing', () => goesOn(lab))
    await lab.check('a broker that is killed after a failed sync loses nothing', () => isKilled(lab, true))
    await lab.check('a broker that is killed before it can record a failed sync loses nothing', () =>
      isKilled(lab, false),
    )
    await lab.check('all messages are available while queue files cannot be synced', () => keepsQueue(lab))
    await lab.check('topics created after a failed sync are kept', () => keepsTopics(lab))
  },
}

/** Sends messages and records the acknowledged ones. */
async function send(client: Client, history: History, count: number): Promise<void> {
  await using producer = client.producer({ retries: 0, timeoutMs: 10_000 })
  const one = async (): Promise<void> => {
    const { sequence, body } = history.next()
    history.stored(sequence, TOPIC, await producer.send({ topic: TOPIC, body }))
  }
  for (let left = count; left > 0; left -= SENDS_AT_ONCE)
    await Promise.all(Array.from({ length: Math.min(left, SENDS_AT_ONCE) }, one))
}

/** Waits for a line in the broker's log. */
async function logged(broker: BrokerProcess, text: string): Promise<void> {
  await until(() => broker.process.log().some(({ msg }) => msg.includes(text)), {
    what: `the broker logs "${text}"`,
    withinMs: WAIT_MS_MAX,
  })
}

/** Waits for the folders that follow the first messages. The file system would not survive their creation on a full device. */
async function hasAllFolders(dir: string): Promise<void> {
  const paths = [join(dir, 'consumequeue', TOPIC), join(dir, 'ternmq', 'checksums')]
  await until(() => paths.every(existsSync), { what: 'the store has its folders', withinMs: WAIT_MS_MAX })
}

/** Waits for the next successful checkpoint. */
async function checkpoint(dir: string): Promise<void> {
  const path = join(dir, 'ternmq', 'positions')
  const writtenMs = (): number | undefined => statSync(path, { throwIfNoEntry: false })?.mtimeMs
  const beforeMs = writtenMs()
  await until(() => writtenMs() !== beforeMs, { what: 'a checkpoint is written', withinMs: WAIT_MS_MAX })
}

/**
 * Reads all messages and checks that all acknowledged ones are among them.
 * @returns the number of messages
 */
async function audit(lab: Lab, broker: BrokerProcess, history: History): Promise<string> {
  const client = await lab.client(broker)
  const report = await new Auditor(history).check(client, [TOPIC])
  await lab.close(client)
  assertSound(report)
  assertNothingLost(report)
  return `${history.acked.size} acknowledged, ${report.readCount} read`
}

async function goesOn(lab: Lab): Promise<string> {
  const disk = new ThinDisk(lab)
  const options = {
    dir: join(disk.dir, 'store'),
    settings: { ...smallFiles, flushDiskType: 'SYNC_FLUSH', syncFlushTimeout: '3000' },
  }
  const broker = await lab.broker(options)
  const client = await lab.client(broker)
  const history = new History('on')
  await send(client, history, 50)
  await hasAllFolders(options.dir)
  disk.fill()
  while (history.unsureCount === 0) await send(client, history, 1)
  disk.free()
  await logged(broker, 'the log is synced to disk again')
  await send(client, history, 100)
  await lab.close(client)
  await broker.kill()
  disk.remount()
  const next = await lab.broker(options)
  const figures = await audit(lab, next, history)
  await next.stop()
  return figures
}

/** @param isNoted whether the record of the failed sync is kept for the next process */
async function isKilled(lab: Lab, isNoted: boolean): Promise<string> {
  const disk = new ThinDisk(lab)
  const options = {
    dir: join(disk.dir, 'store'),
    // a file of 1 MiB or more gets its blocks ahead, so the device would have room for these messages
    settings: {
      ...smallFiles,
      mappedFileSizeCommitLog: String(768 * 1024),
      flushIntervalCommitLog: String(FLUSH_INTERVAL_MS),
    },
  }
  const broker = await lab.broker(options)
  const client = await lab.client(broker)
  const history = new History('killed')
  await send(client, history, 100)
  await pause(2 * FLUSH_INTERVAL_MS)
  await hasAllFolders(options.dir)
  disk.fill()
  await send(client, history, 100)
  await logged(broker, 'could not sync the log to disk')
  await lab.close(client)
  await broker.kill()
  if (!isNoted) rmSync(join(options.dir, 'ternmq', 'sync-failed'))
  disk.free()
  const second = await lab.broker(options)
  await second.stop()
  disk.remount()
  const third = await lab.broker(options)
  const figures = await audit(lab, third, history)
  await third.stop()
  return figures
}

/**
 * Tests the queue files. The log is on another disk, so the broker accepts messages all the time.
 */
async function keepsQueue(lab: Lab): Promise<string> {
  const disk = new ThinDisk(lab)
  const dir = join(disk.dir, 'store')
  const settings = { ...smallFiles, storePathCommitLog: lab.newDir('log'), defaultTopicQueueNums: '1' }
  const broker = await lab.broker({ dir, settings })
  const client = await lab.client(broker)
  const history = new History('queue')
  await send(client, history, QUEUE_COUNT)
  await checkpoint(dir)
  disk.fill()
  await send(client, history, QUEUE_COUNT)
  await logged(broker, 'checkpoint failed')
  const queues = join(dir, 'consumequeue', TOPIC)
  for (const queueId of readdirSync(queues))
    for (const name of readdirSync(join(queues, queueId))) disk.dropCache(join(queues, queueId, name))
  await audit(lab, broker, history)
  disk.free()
  await lab.close(client)
  await checkpoint(dir)
  await audit(lab, broker, history)
  await broker.stop()
  disk.remount()
  const next = await lab.broker({ dir, settings })
  const figures = await audit(lab, next, history)
  await next.stop()
  return figures
}

/** Like `keepsQueue`, for the topics. These are stored next to the queues. */
async function keepsTopics(lab: Lab): Promise<string> {
  const disk = new ThinDisk(lab)
  const settings = {
    ...smallFiles,
    storePathCommitLog: lab.newDir('log'),
    flushDiskType: 'SYNC_FLUSH',
    autoCreateTopicEnable: 'false',
  }
  const options = { dir: join(disk.dir, 'store'), settings }
  const broker = await lab.broker(options)
  const client = await lab.client(broker)
  await client.admin.createTopic({ topic: 'before' })
  // once this file exists, changes are written to a new one
  const topicsPath = join(options.dir, 'config', 'topics.json')
  await until(() => existsSync(topicsPath) && readFileSync(topicsPath, 'utf8').includes('"before"'), {
    what: 'topics are written',
    withinMs: WAIT_MS_MAX,
  })
  disk.fill()
  await client.admin.createTopic({ topic: 'meanwhile' })
  disk.free()
  await client.admin.createTopic({ topic: 'after' })
  await broker.kill()
  await lab.close(client)
  disk.remount()
  const next = await lab.broker(options)
  const other = await lab.client(next)
  await using producer = other.producer({ retries: 0 })
  const topics = ['before', 'meanwhile', 'after']
  for (const topic of topics) await producer.send({ topic, body: 'there' })
  await lab.close(other)
  await next.stop()
  return `${topics.length} topics`
}
