import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { ServerProcess } from '../harness/server-process.ts'
import type { TestEnd } from '../harness/test-end.ts'
import type { S3Server } from './s3-server.ts'

/** Where a broker has its tier. */
export interface TierPlace {
  readonly server: S3Server
  readonly url: string
}

interface Restored {
  readonly bytes: number
  readonly missingAfterMs: number
}

/** The metric `ternmq_tier_NAME`, optionally of one kind of request. */
export async function tierMetric(broker: BrokerProcess, name: string, kind?: 'get' | 'put'): Promise<number> {
  const page = await (await fetch(`http://${broker.host}:${broker.ports.http}/metrics`)).text()
  const labels = kind ? `.*kind="${kind}"` : ''
  const value = new RegExp(`^ternmq_tier_${name}\\b${labels}.* (\\S+)$`, 'm').exec(page)?.[1]
  return Number(value ?? assert.fail(`${broker.address} has no metric ternmq_tier_${name}`))
}

/** Runs `ternmq tier`, which must succeed. */
export async function tierCommand<Result>(
  t: TestEnd,
  { server, url }: TierPlace,
  dir: string,
  words: readonly string[],
): Promise<Result> {
  const args = ['tier', ...words, '--json', '--tiered-store-url', url, '--store-path-root-dir', dir]
  const { code, stderr, stdout } = await new ServerProcess(t, args, { environment: server.environment }).ended
  assert.equal(code, 0, `ternmq ${args.join(' ')}: ${stdout}${stderr}`)
  return JSON.parse(stdout)
}

/** Deletes the store of a broker that has ended, and restores it from the bucket. */
export async function replaceStore(t: TestEnd, place: TierPlace, { dir }: BrokerProcess): Promise<Restored> {
  await rm(dir, { recursive: true })
  const { stores } = await tierCommand<{ stores: [Restored] }>(t, place, dir, ['restore'])
  return stores[0]
}
