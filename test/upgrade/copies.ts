// Copies of a store: a release writes them, and this build restores them.
import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { decodeDocument } from '#ternmq/tiering/format/document.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { Group } from './group.ts'
import { type Build, THIS_BUILD } from './releases.ts'

/** @throws unless the command succeeds */
export async function runCommand(t: TestContext, { main }: Build, ...args: string[]): Promise<void> {
  const { code, stderr, stdout } = await new ServerProcess(t, args, { main }).ended
  assert.equal(code, 0, `ternmq ${args.join(' ')}: ${stdout}${stderr}`)
}

/** A folder as a bucket. It gets the same objects as an S3 server. */
export function newBucket(t: TestContext): string {
  return pathToFileURL(testFolder(t)).href
}

export interface Backup {
  /** A folder, or the URL of a bucket. */
  readonly place: string
  readonly format: number
  /** The store from which it was made. */
  readonly dir: string
}

/** Backs up the master or leader while it runs. */
export async function backUp(
  t: TestContext,
  build: Build,
  source: Group,
  into: 'folder' | 'bucket',
): Promise<Backup> {
  const { dir } = await source.settled()
  const folder = testFolder(t)
  const place = into === 'bucket' ? pathToFileURL(folder).href : folder
  await runCommand(t, build, 'backup', place, '--store-path-root-dir', dir)
  const [manifest = ''] = readFileSync(lastFileIn(join(folder, 'backups')), 'utf8').split('\n')
  return { place, dir, format: JSON.parse(manifest).format }
}

/** Restores a backup as a single broker, and starts it. With tiered storage, it takes over a copy of the bucket. */
export async function restoreBackup(t: TestContext, source: Group, { dir, place }: Backup): Promise<Group> {
  const { copy, store, tier } = await emptyCopy(t, source)
  await runCommand(t, THIS_BUILD, 'backup', place, '--check', ...store)
  await runCommand(
    t,
    THIS_BUILD,
    'restore',
    place,
    ...store,
    ...(place.startsWith('file:') ? keyOf(source, dir) : []),
  )
  // the bucket is newer than the backup
  if (tier.length > 0)
    await runCommand(t, THIS_BUILD, 'tier', 'take-over', '--accept-loss', ...store, ...tier)
  await copy.start(THIS_BUILD)
  return copy
}

/** Restores a broker that has ended from a copy of its bucket, and starts it. */
export async function restoreTier(t: TestContext, source: Group): Promise<Group> {
  const { copy, store, tier } = await emptyCopy(t, source)
  await runCommand(t, THIS_BUILD, 'tier', 'verify', '--full', ...store, ...tier)
  await runCommand(t, THIS_BUILD, 'tier', 'restore', ...store, ...tier, ...keyOf(source, source.broker().dir))
  await copy.start(THIS_BUILD)
  return copy
}

/** The format of the last manifest in the bucket of a group. */
export function bucketFormatOf(group: Group): number | undefined {
  const manifests = join(bucketOf(group) ?? assert.fail('no bucket'), group.name, 'manifests')
  return decodeDocument<{ format: number }>(readFileSync(lastFileIn(manifests)))?.format
}

/** A broker with the settings of the source, and the flags that name its store and its bucket. */
async function emptyCopy(
  t: TestContext,
  source: Group,
): Promise<{ copy: Group; store: string[]; tier: string[] }> {
  const bucket = bucketOf(source)
  const tieredStoreUrl = bucket && newBucket(t)
  if (bucket && tieredStoreUrl) cpSync(bucket, fileURLToPath(tieredStoreUrl), { recursive: true })
  const copy = await Group.create(t, THIS_BUILD, {
    ...source.options,
    settings: { ...source.options.settings, tieredStoreUrl },
  })
  return {
    copy,
    store: ['--store-path-root-dir', copy.broker().dir],
    tier: tieredStoreUrl ? ['--tiered-store-url', tieredStoreUrl] : [],
  }
}

function bucketOf({ options }: Group): string | undefined {
  const url = options.settings?.tieredStoreUrl
  return typeof url === 'string' ? fileURLToPath(url) : undefined
}

/** A bucket never gets the password key. */
function keyOf({ options }: Group, dir: string): string[] {
  return options.hasUsers ? ['--password-key', join(dir, 'auth/secret.key')] : []
}

function lastFileIn(folder: string): string {
  const names = readdirSync(folder).filter((name) => /^\d+$/.test(name))
  return join(folder, names.sort().at(-1) ?? assert.fail(`${folder} has no manifest`))
}
