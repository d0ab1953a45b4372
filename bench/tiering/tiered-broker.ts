import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { type BrokerOptions, BrokerProcess } from '../../test/harness/broker-process.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { S3Server } from '../../test/tiering/s3-server.ts'
import { type TierPlace, tierMetric } from '../../test/tiering/tier-probes.ts'
import type { Bench } from '../parts/bench.ts'
import { poll } from '../peer/interruption.ts'
import { buildGenerator } from '../raw/generator.ts'
import { MIB, RECORD_BYTES, type Sends, send, withConnection } from './loads.ts'

const UPDATE_BROKER_CONFIG = 25
const DELETE_EXPIRED_COMMITLOG = 329

type Sizes = Pick<Bench, 'scaled' | 'storeParent'>

export function fileBytesOf({ scaled }: Sizes): number {
  return Math.round(scaled(256)) * MIB
}

export async function startBucket(t: TestEnd): Promise<TierPlace & BrokerOptions> {
  const server = await S3Server.start(t)
  const url = server.newUrl()
  return { server, url, environment: server.environment, settings: { tieredStoreUrl: url } }
}

export async function waitFor(
  what: string,
  isDone: () => boolean | Promise<boolean>,
  everyMs = 250,
): Promise<void> {
  await poll(isDone, { what, withinMs: 180_000, everyMs })
}

/** A lone broker. The bench chooses when its log files become history. */
export class TieredBroker {
  readonly server: BrokerProcess
  readonly port: number
  readonly fileBytes: number
  readonly intervalMs: number

  private constructor(server: BrokerProcess, fileBytes: number, intervalMs: number) {
    this.server = server
    this.port = server.ports.broker
    this.fileBytes = fileBytes
    this.intervalMs = intervalMs
  }

  /** @param options without `tieredStoreUrl`, this is the broker to compare with */
  static async start(t: TestEnd, sizes: Sizes, options: BrokerOptions = {}): Promise<TieredBroker> {
    buildGenerator()
    const settings = {
      mappedFileSizeCommitLog: fileBytesOf(sizes),
      tieredStoreUploadIntervalMs: sizes.scaled(10_000),
      ...options.settings,
    }
    const server = await BrokerProcess.start(t, {
      ...options,
      settings,
      dir: testFolder(t, sizes.storeParent),
    })
    return new TieredBroker(server, settings.mappedFileSizeCommitLog, settings.tieredStoreUploadIntervalMs)
  }

  get pid(): number {
    return this.server.process.pid ?? assert.fail('the broker has no process')
  }

  logEnd(): Promise<number> {
    return withConnection(this.port, (connection) => connection.logEnd())
  }

  downloadedBytes(): Promise<number> {
    return tierMetric(this.server, 'transferred_bytes_total', 'get')
  }

  /** Sends until the log has about the length of so many files. */
  async fillTo(files: number, sends: Sends = {}): ReturnType<typeof send> {
    const count = Math.ceil((files * this.fileBytes - (await this.logEnd())) / RECORD_BYTES)
    return send(this.port, { ...sends, count })
  }

  archived(): Promise<void> {
    return waitFor(
      'the upload of the log',
      async () => (await tierMetric(this.server, 'upload_lag_bytes')) === 0,
    )
  }

  /**
   * Makes the complete log files leave the disk. If fileReservedTime stayed 0, their last seconds would be uploaded
   * only once, which is cheaper than in production.
   * @param sending is awaited before the setting is restored. That syncs on the event loop, behind the deletion
   */
  async evict(sending?: Promise<unknown>): Promise<void> {
    const namesIn = (folder: string): string[] => readdirSync(join(this.server.dir, folder))
    const lastStart = Math.floor((await this.logEnd()) / this.fileBytes) * this.fileBytes
    const hasOlder = (): boolean => namesIn('commitlog').some((name) => Number(name) < lastStart)
    await this.#call(UPDATE_BROKER_CONFIG, 'fileReservedTime=0')
    await this.#call(DELETE_EXPIRED_COMMITLOG)
    await waitFor('the eviction', () => !hasOlder() && namesIn('commitlog/segments').length === 0)
    await sending
    await this.#call(UPDATE_BROKER_CONFIG, 'fileReservedTime=72')
  }

  async #call(request: number, body = ''): Promise<void> {
    const { code, remark } = await withConnection(this.port, (connection) =>
      connection.call(request, {}, 180_000, Buffer.from(body)),
    )
    assert.equal(code, 0, remark)
  }
}
