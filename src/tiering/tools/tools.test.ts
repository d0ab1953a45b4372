import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { configOf, shardsAt, TestMachine } from '../../backup/test-kit/test-backups.ts'
import { readFile, replaceFileSync } from '../../base/atomic-file.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { encodeDocument } from '../format/document.ts'
import { spareKeyOf, spareKeysOf } from '../format/spares.ts'
import { listedKeysOf, manifestKeyOf } from '../format/tier-manifest.ts'
import { TestTier } from '../test-kit/test-tier.ts'
import { TestTools } from '../test-kit/test-tools.ts'
import { restoreSubdirFor } from './broker-folders.ts'

/** A broker with messages in the history and in the archive. */
async function filled(tier = new TestTier()) {
  const old = await tier.send('orders', 60)
  await tier.offload()
  const bodies = [...old, ...(await tier.send('orders', 5))]
  await tier.clock.advance(20_000)
  return { tier, bodies }
}

/** `copy` is its store between the first two members. */
async function withVolume() {
  const tier = new TestTier({ tier: { runsMax: 0 }, store: { commitLogFileBytes: 8192 } })
  const bodies: string[] = []
  const copies = []
  while (bodies.length < 300 && !tier.store.segments.all.some(({ members }) => members)) {
    bodies.push(...(await tier.send('orders', 3, 2400)))
    await tier.clock.advance(10_000)
    copies.push({
      disk: tier.disk.copy({ clock: tier.clock }),
      end: tier.store.log.end,
      bodies: [...bodies],
    })
  }
  const [first, second] = tier.store.segments.all
    .flatMap(({ members }) => members ?? [])
    .map(({ name }) => Number.parseInt(name, 10))
  const copy = copies.find(({ end }) => first && second && end >= first && end < second) ?? assert.fail()
  const volume = tier.store.segments.all.find(({ members }) => members) ?? assert.fail()
  return { tier, bodies, copy, volume }
}

async function checkOwner(tier: TestTier, bodies: readonly string[]) {
  assert.deepEqual([tier.status.role, tier.status.problem], ['owner', undefined])
  const more = await tier.send('orders', 1)
  await tier.checkSwept()
  assert.deepEqual(await tier.bodies('orders'), [...bodies, ...more])
  assert.deepEqual(await new TestTools(tier).verify(true), [])
}

const stop = (tier: TestTier) => tier.done(tier.test.close())
const lose = ({ bucket }: TestTier, key = '') => assert.ok(bucket.objects.delete(`broker-a/${key}`))
const spoil = ({ bucket }: TestTier, key = '', end?: number) =>
  assert.ok(bucket.objects.get(`broker-a/${key}`)?.fill(7, 0, end))

describe('tier restore', () => {
  it('takes what a live owner has published before the fence, and makes it refuse sends', async () => {
    const { bodies, tier } = await filled()
    const tools = new TestTools(tier)
    const last = await tier.send('orders', 1)
    let fences = 0
    tier.bucket.fateOf = (kind, key) =>
      kind === 'put' && key.includes('manifests') && fences++ === 0 ? { delayMs: 15_000 } : undefined
    assert.deepEqual((await tools.restore()).problems, [])
    await checkOwner(await tools.start(), [...bodies, ...last])
    assert.match(tier.store.refusal ?? '', /taken over/)
  })

  it('changes nothing in a dry run, or if a check fails', async () => {
    const { tier } = await filled()
    const { clock } = tier
    const { manifest } = await tier.published()
    const tools = new TestTools(tier)
    assert.equal((await tools.restore({ isDryRun: true })).stores[0]?.snapshot.log.end, tier.store.log.end)
    await assert.rejects(new TestTools(tier, tier.disk.copy({ clock })).restore(), /not empty/)
    await assert.rejects(
      new TestTools(tier, new FaultyDisk({ clock, capacityBytes: 8192 })).restore(),
      /larger disk/,
    )
    await assert.rejects(
      tools.restore({ brokerNames: ['broker'] }),
      /no manifest of broker\. Its folders: broker-a/,
    )
    await assert.rejects(tools.restore({ passwordKeys: ['/key'] }), /does not exist/)
    lose(tier, manifest.snapshot?.log.pieces[0]?.key)
    await assert.rejects(tools.restore(), /log offsets .* is missing.*--accept-damage/)
    for (const [key, content] of [...tier.bucket.objects])
      tier.bucket.objects.set(key.replace('-a/', '-b/'), content)
    await assert.rejects(tools.restore(), /broker-a, broker-b: choose/)
    assert.deepEqual(
      [(await tier.published()).manifest.storeId, tools.disk.listSync('/store')],
      [manifest.storeId, []],
    )
  })

  it('can be repeated after an interruption at any request [sweep]', async () => {
    const { bodies, tier } = await filled()
    await stop(tier)
    const tools = new TestTools(tier)
    for (let [allowed, isDone] = [0, false]; !isDone; allowed++) {
      let count = 0
      tier.bucket.fateOf = () => (count++ === allowed ? { fault: 'lost' } : undefined)
      isDone = await tools
        .restore()
        .then(Boolean, (error) => Boolean(assert.match(error.message, /does not respond/)))
    }
    tier.setOutage(false)
    await checkOwner(await tools.start(), bodies)
  })

  it('continues without damaged objects on request, and leaves an intact bucket [sweep]', async () => {
    const { tier } = await filled()
    await stop(tier)
    const { history, manifest } = await tier.published()
    const tools = new TestTools(tier)
    spoil(tier, manifest.snapshot?.log.pieces[0]?.key, 200)
    await assert.rejects(tools.restore(), /does not match its checksum/)
    lose(tier, history[0]?.object)
    spoil(tier, manifestKeyOf(manifest.number + 1))
    assert.equal((await tools.restore({ acceptsDamage: true })).problems.length, 3)
    await (await tools.start()).checkSwept()
    assert.deepEqual((await new TestTools(tier).restore()).problems, [])
  })

  it('uses the spare of a lost base, and logs no damage [sweep]', async () => {
    const tier = new TestTier()
    tier.topic('compacted', { 'cleanup.policy': 'compact' })
    const kept = await tier.send('compacted', 10)
    const { bodies } = await filled(tier)
    await stop(tier)
    lose(tier, (await tier.published()).manifest.snapshot?.base)
    const tools = new TestTools(tier)
    assert.deepEqual((await tools.restore()).problems, [])
    const next = await tools.start()
    await checkOwner(next, bodies)
    assert.deepEqual([await next.bodies('compacted'), tier.problems, next.problems], [kept, [], []])
  })

  it('restores the history and the log on request if that spare is lost too [sweep]', async () => {
    const { bodies, tier } = await filled()
    await stop(tier)
    const base = (await tier.published()).manifest.snapshot?.base ?? ''
    for (const key of [base, spareKeyOf(base)]) lose(tier, key)
    const tools = new TestTools(tier)
    await assert.rejects(tools.restore(), /has no spare.*--accept-damage/)
    await tools.restore({ acceptsDamage: true })
    await checkOwner(await tools.start(), bodies)
  })

  it('needs the key of the users, and gives them to the NameServer above a member too', async () => {
    const rootDir = '/store/replica-2'
    const tier = new TestTier({ store: { rootDir, commitLogDir: `${rootDir}/commitlog` } })
    const users = Buffer.from(
      '{"users":[{"sealedPassword":"gcm1:AAAAAAAAAAAAAAAAtPVFDmXZBx66DXHskiF40t4="}]}',
    )
    tier.disk.mkdirSync(`${rootDir}/auth/config`)
    replaceFileSync(tier.disk, `${rootDir}/auth/config/users.json`, users)
    await tier.clock.advance(20_000)
    const [tools, config] = [new TestTools(tier), shardsAt('/store')]
    await assert.rejects(tools.restore({ config }), /replica-\*\/auth\/secret\.key with --password-key/)
    const passwordKeys = ['/keys/0', '/keys/1']
    tools.disk.mkdirSync('/keys')
    for (const [fill, path] of passwordKeys.entries())
      replaceFileSync(tools.disk, path, Buffer.from(Buffer.alloc(32, fill).toString('base64')))
    await tools.restore({ config, passwordKeys })
    for (const dir of ['/store/replica-0/auth', '/store/namesrv/auth']) {
      assert.deepEqual(readFile(tools.disk, `${dir}/config/users.json`), users)
      assert.deepEqual(readFile(tools.disk, `${dir}/secret.key`), readFile(tools.disk, '/keys/1'))
    }
  })

  it('does not warn that a full disk deletes messages', async () => {
    const { tier } = await filled()
    const config = configOf('/store', { cleanForciblyRatio: 0 })
    assert.deepEqual((await new TestTools(tier).restore({ config })).warnings, [])
  })

  it('puts shards and members in their folders', () => {
    for (const [was, target, dir] of [
      ['/a', '/b', ''],
      ['/a/my-shard-1', '/b', ''],
      ['C:\\a\\shard-1', '/b', 'shard-1'],
      ['/a/shard-1/replica-2', '/b', 'shard-1/replica-0'],
      ['/a/shard-1/replica-2', '/b/shard-1/', 'replica-0'],
      ['/a/replica-2', 'replica-1', ''],
    ] as const)
      assert.equal(restoreSubdirFor(was, target), dir)
  })
})

describe('tier take-over', () => {
  it('gives the bucket back to a replaced store, but not to a running or foreign one [sweep]', async () => {
    const { bodies, tier } = await filled()
    const tools = new TestTools(tier, tier.disk)
    await new TestTools(tier).restore()
    const foreign = await new TestTools(tier).start()
    await assert.rejects(tools.takeOver(), /stop it first/)
    for (const each of [tier, foreign]) await stop(each)
    await assert.rejects(new TestTools(tier, foreign.disk).takeOver({ acceptsLoss: true }), /never owned/)
    await tools.takeOver()
    await checkOwner(await tools.start(), bodies)
  })

  it('gives up what is newer than a backup only on request [sweep]', async () => {
    const { bodies, tier } = await filled()
    const machine = new TestMachine()
    machine.disk = tier.disk.copy({ clock: machine.clock })
    const { manifest, problems } = await machine.backup()
    assert.deepEqual([manifest.format, problems], [3, []])
    await filled(tier)
    machine.disk.renameSync('/store', '/old')
    assert.deepEqual((await machine.restore('/store')).problems, [])
    const tools = new TestTools(tier, machine.disk.copy({ clock: tier.clock }))
    await assert.rejects(tools.takeOver(), /of messages after log offset.*newer history.*--accept-loss/)
    await tools.takeOver({ acceptsLoss: true })
    await checkOwner(await tools.start(), bodies)
  })

  it('keeps the old members of a volume that is newer than the store [sweep]', async () => {
    const { copy, tier } = await withVolume()
    const tools = new TestTools(tier, copy.disk)
    await tools.takeOver({ acceptsLoss: true })
    await checkOwner(await tools.start(), copy.bodies)
  })

  it('names what the original has deleted since the copy [sweep]', async () => {
    const tier = new TestTier()
    await tier.send('gone', 60)
    const { bodies } = await filled(tier)
    const tools = new TestTools(tier, tier.disk.copy({ clock: tier.clock }))
    tier.broker.deletions.deleteTopic('gone')
    await tier.offload()
    await tier.checkSwept()
    await assert.rejects(tools.takeOver(), /in the bucket \(gone\/0 from offset 0 to 59\)/)
    await tools.takeOver({ acceptsLoss: true })
    assert.deepEqual(await (await tools.start()).bodies('orders'), bodies)
  })

  const damages: Record<string, (key: string) => 'lost' | 'spoiled' | false> = {
    'damaged manifests': (key) => key.includes('manifests') && 'spoiled',
    'missing manifests': (key) => key.includes('manifests') && 'lost',
    'an old manifest': (key) => key.includes('manifests') && !key.endsWith(manifestKeyOf(1)) && 'lost',
    'missing lists': (key) => key.includes('-list-') && 'lost',
  }
  for (const [name, fateOf] of Object.entries(damages))
    it(`keeps the history after ${name}`, async () => {
      const { bodies, tier } = await filled()
      await stop(tier)
      for (const [key, content] of tier.bucket.objects)
        if (fateOf(key) === 'lost') tier.bucket.objects.delete(key)
        else if (fateOf(key)) content.fill(0)
      const tools = new TestTools(tier, tier.disk)
      assert.ok((await tools.takeOver({ acceptsLoss: true }))[0]?.fault)
      await checkOwner(await tools.start(), bodies)
    })

  it('keeps the local files of a bucket that was emptied [sweep]', async () => {
    const tier = new TestTier({ retention: { fileReservedHours: 9 }, tier: { intervalMs: 20_000 } })
    const bodies = await tier.send('orders', 100)
    await tier.clock.advance(4_000_000)
    assert.ok(tier.status.historyBytes > 0)
    await stop(tier)
    tier.bucket.objects.clear()
    const tools = new TestTools(tier, tier.disk)
    await assert.rejects(tools.takeOver(), /has no manifest/)
    await tools.takeOver({ acceptsLoss: true })
    await checkOwner(await tools.start(), bodies)
  })
})

describe('a lost volume [sweep]', () => {
  it('is replaced by its owner', async () => {
    const { bodies, tier, volume } = await withVolume()
    lose(tier, volume.object)
    await tier.checkSwept()
    const tools = new TestTools(tier)
    assert.deepEqual((await tools.restore()).problems, [])
    await checkOwner(await tools.start(), bodies)
  })

  it('is replaced by a restore, from a spare that a sweep has written again', async () => {
    const { bodies, tier, volume } = await withVolume()
    lose(tier, spareKeyOf(volume.object ?? ''))
    await tier.checkSwept()
    await stop(tier)
    lose(tier, volume.object)
    const tools = new TestTools(tier)
    assert.deepEqual([(await tools.restore()).problems, tier.problems], [[], []])
    await checkOwner(await tools.start(), bodies)
  })

  for (const hasOwner of [true, false])
    it(`keeps the other members if one is lost too, ${hasOwner ? 'with' : 'without'} its owner`, async () => {
      const { bodies, tier, volume } = await withVolume()
      const [first, ...others] = volume.members ?? []
      for (const each of [volume, first]) lose(tier, each?.object)
      if (hasOwner) {
        await tier.clock.advance(180_000)
        const usable = tier.store.segments.all
          .filter(({ name }) => name !== volume.name)
          .flatMap((each) => each.members ?? each)
        for (const { name } of others) assert.ok(usable.some((each) => each.name === name))
        await assert.rejects(tier.bodies('orders'), { kind: 'busy' })
      }
      await stop(tier)
      const tools = new TestTools(tier)
      await assert.rejects(tools.restore(), /are lost: orders\/0 from offset 0 to 2\. /)
      await tools.restore({ acceptsDamage: true })
      await checkOwner(await tools.start(), bodies.slice(3))
    })

  it('without a spare makes a restore name its members, and a take-over use the list of an older store', async () => {
    const { copy, tier, volume } = await withVolume()
    await stop(tier)
    lose(tier, volume.object)
    lose(tier, spareKeyOf(volume.object ?? ''))
    const { problems } = await new TestTools(tier).restore({ acceptsDamage: true, isDryRun: true })
    assert.deepEqual(
      problems.join().match(/objects\/\d+-segment-\w+/g),
      volume.members?.map(({ object }) => object).sort(),
    )
    const tools = new TestTools(tier, copy.disk)
    assert.match((await tools.takeOver({ acceptsLoss: true }))[0]?.fault ?? '', /-volume-.* is missing/)
    await checkOwner(await tools.start(), copy.bodies)
  })
})

describe('tier verify', () => {
  it('finds each missing, short or damaged object, and writes nothing [sweep]', async () => {
    const { tier } = await filled()
    await stop(tier)
    const [tools, published] = [new TestTools(tier, tier.disk), await tier.published()]
    tier.bucket.fateOf = (kind) => void assert.match(kind, /get|list/)
    for (const key of [
      ...listedKeysOf(published),
      ...spareKeysOf(published),
      manifestKeyOf(published.manifest.number),
    ]) {
      const path = `broker-a/${key}`
      const content = tier.bucket.objects.get(path) ?? assert.fail()
      for (const bytes of [1, content.length]) {
        tier.bucket.objects.set(path, Buffer.alloc(bytes, 7))
        assert.match((await tools.verify(bytes > 1)).join(), new RegExp(key))
      }
      tier.bucket.objects.set(path, content)
    }
    spoil(tier, published.history[0]?.object, 5000)
    assert.deepEqual(await tools.verify(), [])
    assert.match((await tools.verify(true)).join(), /orders\/0 from offset 0/)
    lose(tier, published.history[0]?.object)
    assert.match((await tools.verify()).join(), /is missing.*orders\/0 from offset 0/)
  })

  it('finds a gap in the archive, and overlapping runs [sweep]', async () => {
    const { tier } = await filled()
    const { history, manifest } = await tier.published()
    const snapshot = { ...manifest.snapshot, log: { ...manifest.snapshot?.log, pieces: [] } }
    tier.bucket.objects.set(`broker-a/${manifest.history}`, encodeDocument([...history, ...history]))
    tier.bucket.objects.set(
      `broker-a/${manifestKeyOf(manifest.number)}`,
      encodeDocument({ ...manifest, snapshot, format: 1 }),
    )
    assert.match((await new TestTools(tier).verify()).join(), /both have orders.*lacks the log offsets/)
  })

  it('does not report what the owner deletes meanwhile', async () => {
    const { tier } = await filled()
    const piece = `broker-a/${(await tier.published()).manifest.snapshot?.log.pieces[0]?.key}`
    tier.bucket.fateOf = (kind, key) => {
      if (kind !== 'get' || key !== piece) return undefined
      for (let count = 0; count < 3; count++) tier.test.put({ topic: 'filler', body: '.'.repeat(9000) })
      return { delayMs: 200_000 }
    }
    assert.deepEqual([await new TestTools(tier).verify(true), tier.bucket.objects.has(piece)], [[], false])
  })
})
