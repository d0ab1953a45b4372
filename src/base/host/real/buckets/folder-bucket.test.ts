import assert from 'node:assert/strict'
import fs from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { errnoError } from '../../errno-error.ts'
import { MemoryObjects } from '../../simulated/memory-bucket.ts'
import { VirtualClock } from '../../simulated/virtual-clock.ts'
import {
  bucketContract,
  conditionContract,
  type OpenFolder,
  textBody,
} from '../../test-kit/bucket.contract.ts'
import { bucketSettings } from '../../test-kit/test-s3.ts'
import { RealRandom } from '../real-random.ts'
import { realBuckets } from './open-bucket.ts'

const contract = Object.entries({ ...bucketContract, ...conditionContract })
const body = textBody('x')

async function setUp(t: TestContext): Promise<{ root: string; clock: VirtualClock; open: OpenFolder }> {
  const root = await fs.mkdtemp(join(tmpdir(), 'ternmq bucket-'))
  t.after(() => fs.rm(root, { recursive: true, force: true }))
  const clock = new VirtualClock(Date.now())
  const settings = bucketSettings({ url: pathToFileURL(root).href })
  return {
    root,
    clock,
    open: (folder) => realBuckets({}, { clock, random: new RealRandom() })(settings, folder),
  }
}

describe('A bucket in memory', () => {
  for (const [name, check] of contract)
    it(name, () => {
      const objects = new MemoryObjects(new VirtualClock(0))
      return check((folder) => objects.open(folder))
    })
})

describe('A bucket in a folder', () => {
  for (const [name, check] of contract) it(name, async (t) => check((await setUp(t)).open))

  it('syncs the folder of a deleted object', { skip: process.platform === 'win32' }, async (t) => {
    const bucket = (await setUp(t)).open('b')
    for (const key of ['dir/gone', 'dir/kept']) await bucket.put(key, body)
    const synced: string[][] = []
    const { open } = fs
    t.mock.method(fs, 'open', async (path: string) =>
      Object.assign(await open(path), { sync: async () => void synced.push(await fs.readdir(path)) }),
    )
    await bucket.delete('dir/gone')
    assert.deepEqual(synced, [['kept']])
  })

  it('fails without its folder or its mount, and creates nothing there', async (t) => {
    const { root, open } = await setUp(t)
    const [writer, reader] = [open('b'), open('b')]
    await writer.put('a', body)
    await reader.get('a')
    const fails = (bucket: typeof writer, message: RegExp): Promise<unknown> => {
      const calls = [
        bucket.get('a'),
        bucket.list(''),
        bucket.folders(),
        bucket.put('a', body),
        bucket.delete('a'),
      ]
      return Promise.all(calls.map((call) => assert.rejects(call, message)))
    }
    await fs.rename(root, `${root}-away`)
    await fails(open('b'), /does not exist. Mount or create it/)
    await fs.mkdir(root)
    for (const bucket of [writer, reader]) await fails(bucket, /has vanished/)
    await fs.rmdir(root)
    await fs.rename(`${root}-away`, root)
    assert.equal(await writer.create('a', body), false)
  })

  it('deletes failed and stale uploads, and keeps its files private', async (t) => {
    const { root, open } = await setUp(t)
    const [bucket, uploads] = [open(), join(root, '.uploads~')]
    await fs.mkdir(uploads)
    for (const name of ['fresh', 'stale']) await fs.writeFile(join(uploads, name), '')
    await fs.utimes(join(uploads, 'stale'), 1, 1)
    await assert.rejects(bucket.put('x/a', { ...body, crc: 1 }))
    for (const isNew of [true, false]) assert.equal(await bucket.create('x/a', body), isNew)
    assert.deepEqual(await fs.readdir(uploads), ['fresh'])
    if (process.platform !== 'win32')
      for (const path of ['x', 'x/a']) assert.equal((await fs.stat(join(root, path))).mode & 0o077, 0)
  })

  it('stays inside of its folder', async (t) => {
    const { open } = await setUp(t)
    assert.throws(() => open('..'), { kind: 'badSetting' })
    await assert.rejects(open('b').put('../a', body), /not a valid key/)
  })

  it('ignores the condition only if hard links have never worked', async (t) => {
    const { open } = await setUp(t)
    const linking = open()
    await linking.create('a', body)
    t.mock.method(fs, 'link', () => Promise.reject(errnoError('EPERM', 'link', 'a')))
    await assert.rejects(linking.create('a', body), /EPERM/)
    assert.equal(await open().create('a', body), true)
  })

  it('loses two threads to a hung mount, rejects in time, and recovers', async (t) => {
    const { clock, open } = await setUp(t)
    const bucket = open()
    await bucket.put('a', body)
    const hung: ((error: Error) => void)[] = []
    const hang = (): Promise<never> => new Promise((_, reject) => hung.push(reject))
    const fiveFail = (call: () => Promise<unknown>): Promise<unknown> =>
      Promise.all(Array.from({ length: 5 }, () => assert.rejects(call, /did not respond/)))
    t.mock.method(fs, 'stat', hang)
    const writes = fiveFail(() => bucket.put('b', body))
    assert.equal(String(await bucket.get('a')), 'x')
    t.mock.method(fs, 'open', hang)
    await clock.advanceUntilSettled(Promise.all([writes, fiveFail(() => bucket.get('a'))]), 61_000)
    await fiveFail(() => bucket.get('a'))
    assert.equal(hung.length, 2)
    t.mock.restoreAll()
    for (const reject of hung) reject(errnoError('EIO', 'open', 'a'))
    await clock.settle()
    await bucket.put('b', body)
    assert.equal(String(await bucket.get('b')), 'x')
  })
})
