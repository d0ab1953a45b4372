import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryObjects } from '../base/host/simulated/memory-bucket.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { BackupFolder } from './backup-folder.ts'
import { BucketLease } from './bucket-lease.ts'
import { sendSome, TestMachine } from './test-kit/test-backups.ts'

async function withBucket() {
  const machine = new TestMachine()
  const server = new MemoryObjects(machine.clock)
  const bucket = server.open('saved')
  const place = { dir: '', remote: { bucket, scratchDir: '/scratch', isSingleWriter: false } }
  const broker = machine.broker()
  machine.disk.mkdirSync('/scratch')
  const problems = async () => (await machine.check(await BackupFolder.open(machine.host, place))).problems
  return { machine, server, bucket, place, broker, problems, bodies: await sendSome(broker, 'first', 20) }
}

describe('a backup in a bucket', () => {
  it('copies only what is new, deletes old ones, and is checked and restored', async () => {
    const { bodies, broker, machine, place, problems, server } = await withBucket()
    const first = await machine.backup(place)
    const more = await sendSome(broker, 'more', 1)
    const { copiedBytes, deleted, manifest } = await machine.backup({ ...place, keep: 1 })
    assert.ok(copiedBytes < first.copiedBytes / 4)
    assert.deepEqual(
      [deleted.numbers, manifest.format, await problems(), machine.disk.listSync('/scratch')],
      [[1], 3, [], []],
    )
    assert.deepEqual(await machine.restoredBodies('/new', place), [...bodies, ...more])
    for (const [key, content] of server.objects) if (key.includes('04096-')) content.fill(1, 200, 201)
    assert.match((await problems()).join(), /at log offset 4096/)
  })

  it('keeps the earlier ones intact if any request fails [sweep]', async () => {
    const { broker, machine, place, problems, server } = await withBucket()
    await machine.backup(place)
    for (let [failing, count] = [0, 1]; failing <= count; failing++) {
      await sendSome(broker, `more-${failing}`, 1)
      count = 0
      server.fateOf = () => (count++ === failing ? { fault: 'lost' } : undefined)
      await machine
        .backup({ ...place, keep: 1 })
        .catch((error) => assert.match(error.message, /does not respond/))
      server.fateOf = () => undefined
      assert.deepEqual(await problems(), [])
      for (const key of server.objects.keys())
        if (key.includes('leases')) server.objects.set(key, Buffer.from('0'))
    }
  })

  it('deletes no content because of a bad read of a manifest', async (t) => {
    const { broker, bucket, machine, place, problems, server } = await withBucket()
    const get = bucket.get.bind(bucket)
    const bad = t.mock.method(bucket, 'get', async (...args: Parameters<typeof get>) =>
      args[0] === 'backups/00000001' ? Buffer.alloc(9) : get(...args),
    )
    assert.deepEqual((await machine.backup(place)).problems, [])
    const unneeded = `saved/files/${'0'.repeat(64)}`
    server.objects.set(unneeded, Buffer.alloc(1))
    for (const name of ['second', 'third']) {
      await sendSome(broker, name, 1)
      assert.match((await machine.backup(place)).problems.join(), /00000001 is damaged/)
    }
    bad.mock.restore()
    assert.deepEqual([await problems(), server.objects.has(unneeded)], [[], true])
    server.objects.set('saved/backups/00000001', Buffer.alloc(9))
    await machine.backup({ ...place, keep: 3 })
    assert.deepEqual([await problems(), server.objects.has(unneeded)], [[], false])
  })

  it('keeps others out, and deletes nothing after it has lost its lease', async () => {
    const { bucket, machine, place, problems, server } = await withBucket()
    const other = new BucketLease({ clock: machine.clock, random: new SeededRandom(99) }, bucket)
    await machine.backup(place)
    machine.meanwhile = async () => {
      machine.meanwhile = () => Promise.resolve()
      await machine.clock.advance(200_000)
      await assert.rejects(other.acquire(false), /another backup is writing/)
      server.fateOf = () => ({ fault: 'failed' })
      await machine.clock.advance(200_000)
      server.fateOf = () => undefined
      await other.acquire(false)
      await other.release()
    }
    await assert.rejects(machine.backup({ ...place, keep: 1 }), /another backup has taken/)
    assert.deepEqual([await problems(), (await machine.backup(place)).number], [[], 2])
  })

  it('repeats no deletion after an outage in which another backup had the lease', async (t) => {
    const { broker, bucket, machine, place, server } = await withBucket()
    const other = new BucketLease({ clock: machine.clock, random: new SeededRandom(99) }, bucket)
    await machine.backup(place)
    await sendSome(broker, 'more', 1)
    const remove = bucket.delete.bind(bucket)
    t.mock.method(bucket, 'delete', async (...[key, beforeRepeat]: Parameters<typeof remove>) => {
      if (key === 'backups/00000001') {
        await machine.clock.advance(1)
        server.fateOf = () => ({ fault: 'failed' })
        await machine.clock.advance(200_000)
        server.fateOf = () => undefined
        await other.acquire(false)
        await other.release()
        await beforeRepeat?.()
      }
      await remove(key)
    })
    await assert.rejects(machine.backup({ ...place, keep: 1 }), /another backup has taken/)
    assert.ok(server.objects.has('saved/backups/00000001'))
  })

  it('refuses a prefix with other objects, and a server that ignores conditions', async () => {
    const { machine, place, server } = await withBucket()
    server.objects.set('saved/photo', Buffer.alloc(1))
    await assert.rejects(machine.backup(place), /such as photo/)
    server.objects.clear()
    server.ignoresConditions = true
    await assert.rejects(machine.backup(place), /ignores conditional writes/)
    await machine.backup({ ...place, remote: { ...place.remote, isSingleWriter: true } })
  })
})
