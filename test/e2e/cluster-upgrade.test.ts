// TERN_LIST_VERSIONS, TERN_CHECK_TRUST, TERN_ADOPT_GROUP, TERN_RESOLVE_DISPUTES and TERN_SET_KEEPER
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import { ClientError } from '#ternmq/client/client-error.ts'
import { USERS } from '#ternmq/protocol/catalogue/access-kinds.ts'
import { TOPICS } from '#ternmq/protocol/catalogue/topics.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { eventually } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { copyFolder } from '../harness/raft-member.ts'
import { GUARDED, INNER_SECRET, ROOT } from './guarded.ts'

/** Groups with users, outside a catalogue. */
async function separate(t: TestContext, sizes: Readonly<Record<string, number>>, settings = {}) {
  const cluster = await JoinedCluster.start(t, {}, { ...GUARDED, haSecret: 'the secret of the members' })
  const { cli } = cluster
  cli.credentials = ROOT
  const run = async (line: string, exitCode = 0): Promise<string> => {
    const result = await cli.run(...line.split(' '))
    assert.equal(result.exitCode, exitCode, `${line}: ${result.out}${result.error}`)
    return result.out + result.error
  }
  const start = async (...groups: string[]): Promise<void> => {
    await cluster.start(...groups)
    await eventually(() => run(`cluster upgrade --levels-only --dry-run --expect ${groups}`))
  }
  for (const [group, size] of Object.entries(sizes)) await cluster.prepare(group, size, settings)
  await start(...Object.keys(sizes))
  return {
    ...{ cli, cluster, run, start },
    /** The groups that have a user, and how many versions of it exist. */
    holders(user: string, groups = Object.keys(sizes)): [string, number] {
      const versions = groups.map((group) =>
        JSON.stringify(cluster.broker(group).catalogue.sections.get(USERS.name)?.local(user)),
      )
      return [groups.filter((_, at) => versions[at]).join(''), new Set(versions.filter(Boolean)).size]
    },
    disputes: async () =>
      (await cli.rows<Record<string, string>>('cluster', 'resolve')).map((row) =>
        Object.values(row).join(' '),
      ),
    /** Copies the store of a master. The returned function restores it. */
    backUp(group: string): () => Promise<void> {
      const [member, disk] = [cluster.leader(group), new MemoryDisk({ clock: new RealClock() })]
      copyFolder(member.disk, '/store', disk)
      return async () => {
        await member.stop()
        member.disk = disk
        await start(group)
      }
    },
  }
}

describe('ternmq cluster upgrade', { concurrency: true }, () => {
  it('imports what is equal, and leaves differences local until they are resolved', async (t) => {
    const { cli, cluster, disputes, holders, run } = await separate(t, { a: 1, b: 3 })
    for (const user of ['same', 'changed', 'revoked'])
      await run(`acl create-user ${user} --password old-secret`)
    await run('acl update-user changed --password new-secret --broker a')
    await run('acl delete-user revoked --broker a --yes')
    await run('topic create orders --broker a --queues 2')
    await run('message send orders kept')
    await run('topic create orders --broker b --queues 3 --retention 9d')
    await run('topic create single --broker a')

    const preview = await run('cluster upgrade --dry-run')
    assert.match(preview, /keeper of the catalogue is b\./)
    assert.match(preview, /user changed differs in password between b and a/)
    assert.match(preview, /user revoked exists on b, but is missing on a/)
    assert.doesNotMatch(preview, /secret|topic single|same/)
    assert.match(preview, /Only some groups have these topics, and keep them: single on a\./)
    assert.equal(cluster.broker('b').catalogue.isJoined, false)

    await run('cluster upgrade --yes')
    await cluster.add('c')
    const all = (user: string) => holders(user, ['a', 'b', 'c'])
    assert.deepEqual(['same', 'changed', 'revoked'].map(all), [
      ['abc', 1],
      ['ab', 2],
      ['b', 1],
    ])
    assert.deepEqual(await disputes(), ['topic orders a, b', 'user changed a, b', 'user revoked b'])
    assert.match(await run('doctor --read-only --json', 1), /user changed differs on a, b/)

    await run('cluster resolve topic orders --delete --yes', 1)
    await run('cluster resolve topic orders --from c --yes', 1)
    await run('cluster resolve topic orders --from b --yes')
    assert.doesNotMatch(await run('acl update-user changed --password other-secret', 1), /ACL 2/)
    assert.match(await run('cluster add-group --dry-run', 1), /no machine of this cluster has a supervisor/)
    cli.isTerminal = true
    await run('cluster resolve --all --from c', 2)
    assert.match(cli.question ?? '', /To be deleted: user changed, user revoked\./)
    cli.isTerminal = false
    assert.match(await run('cluster resolve --all --from a --yes'), /Deleted everywhere: user revoked\./)
    assert.deepEqual(await disputes(), [])
    assert.deepEqual(['changed', 'revoked'].map(all), [
      ['abc', 1],
      ['', 0],
    ])
    const shares = cluster.broker('c').catalogue.get(TOPICS, 'orders')?.shares
    assert.deepEqual(
      shares?.map(({ group, write }) => group + write),
      ['b3', 'a2'],
    )
    assert.deepEqual(cluster.leader('a').texts(), ['kept'])
    assert.doesNotMatch(await run('cluster upgrade --dry-run'), /differ/)
  })

  it('resolves consumer groups, and lets no virtual host lose its queues [sweep]', async (t) => {
    const { cluster, disputes, run } = await separate(t, { a: 1, b: 1 }, { amqpListenPort: '0' })
    for (const [retries, group] of ['a', 'b'].entries()) {
      await run(`group create billing --broker ${group} --retry-max ${retries}`)
      await run(`vhost create shop --broker ${group}`)
    }
    await run('queue create work --vhost shop --broker b')
    await run('cluster upgrade --yes')
    assert.equal((await disputes()).length, 2)
    assert.match(
      await run('cluster resolve --all --from a --yes', 1),
      /Nothing was changed.*vhost shop has queues.* on b/,
    )
    await run('cluster resolve --all --from b --yes')
    assert.equal(cluster.broker('a').groups.get('billing')?.retryMaxTimes, 1)
    assert.match(await run('queue list --vhost shop'), /work/)
  })

  for (const isLater of [false, true])
    it(`keeps the default settings of a consumer group${isLater ? ' when a group joins later' : ''} [sweep]`, async (t) => {
      const { cluster, disputes, run } = await separate(t, { a: 1, b: 1 })
      const enabledAt = (name: string): string =>
        [...'ab'].filter((group) => cluster.broker(group).groups.get(name)?.consumeEnable).join('')
      for (const name of ['off-a', 'off-b', 'same']) await run(`group create ${name}`)
      for (const group of 'ab') await run(`group create off-${group} --enable false --broker ${group}`)
      if (isLater) await run('cluster upgrade --broker a --keeper a --yes')
      assert.match(
        await run(`cluster upgrade --yes${isLater ? ' --broker b' : ''}`),
        /off-a differs in consumeEnable.*off-b differs in consumeEnable/s,
      )
      await cluster.settled()
      assert.deepEqual([enabledAt('off-a'), enabledAt('off-b'), (await disputes()).length], ['b', 'a', 2])
      await run('cluster resolve --all --from b --yes')
      assert.deepEqual([enabledAt('off-a'), enabledAt('off-b'), await disputes()], ['ab', '', []])
    })

  it('gives a lone group a catalogue only on request [sweep]', async (t) => {
    const { cluster, run } = await separate(t, { a: 1 })
    await run('cluster upgrade --yes')
    assert.match(await run('cluster upgrade --keeper a --expect a,b --yes', 1), /b is not registered/)
    assert.equal(cluster.broker('a').catalogue.isJoined, false)
    await run('cluster upgrade --keeper a --yes')
    assert.equal(cluster.broker('a').catalogue.isKeeper, true)
  })

  it('continues after an interruption, and undoes no change in between [sweep]', async (t) => {
    const { cli, cluster, disputes, holders, run } = await separate(t, { a: 1, b: 1 })
    await run('acl create-user ann --password secret')
    await run('topic create orders --queues 2')
    cli.onRequest = ({ code }, address) => {
      if (code === RequestCode.TERN_ADOPT_GROUP && address === cluster.leader('b').address)
        throw new ClientError('timeout', 'lost')
    }
    assert.match(await run('cluster upgrade --yes', 1), /unfinished/)
    cli.onRequest = undefined
    assert.match(JSON.stringify(await cli.rows('cluster', 'problems')), /b is outside the catalogue/)
    await run('acl delete-user ann --broker b --yes')
    await run('topic create orders --broker b --queues 5')
    await run('cluster upgrade --yes')
    assert.deepEqual([holders('ann'), await disputes()], [['a', 1], ['user ann b']])
    assert.equal(cluster.broker('b').topics.get('orders')?.config.writeQueueNums, 5)
    await run('cluster resolve user ann --delete --yes')
    assert.deepEqual(holders('ann'), ['', 0])
  })

  for (const hasOwn of [false, true])
    it(`adopts a later group ${hasOwn ? 'with' : 'without'} a catalogue, which has what was deleted [sweep]`, async (t) => {
      const { cluster, disputes, holders, run, start } = await separate(t, { a: 1, b: 1 })
      await run('acl create-user ann --password secret')
      await run('topic create orders --broker b')
      await run('message send orders kept')
      for (const topic of ['orders', 'old']) await run(`topic create ${topic}`)
      if (hasOwn) await run('cluster upgrade --broker b --keeper b --yes')
      await cluster.stop('b')
      await run('cluster upgrade --keeper a --yes')
      for (const line of ['acl delete-user ann', 'topic delete orders', 'topic delete old'])
        await run(`${line} --yes`)
      await start('b')
      assert.match(
        await run('cluster upgrade --keeper a --yes'),
        /topic orders exists on b, but the catalogue has deleted it/,
      )
      await cluster.settled()
      assert.deepEqual(
        [holders('ann'), await disputes()],
        [
          ['b', 1],
          ['topic old b', 'topic orders b', 'user ann b'],
        ],
      )
      await run('cluster resolve user ann --from a --yes')
      await run('cluster resolve topic orders --from b --yes')
      await run('topic delete old --yes')
      assert.deepEqual(
        [holders('ann'), await disputes(), cluster.leader('b').texts()],
        [['', 0], [], ['kept']],
      )
      assert.equal(cluster.broker('b').topics.get('old'), undefined)
    })

  it('adopts many topics while more are created [sweep]', async (t) => {
    const { cluster, disputes, run } = await separate(t, { a: 1, b: 1 })
    await run('topic create orders --queues 1')
    const config = cluster.broker('a').topics.get('orders')?.config ?? assert.fail()
    const names = Array.from({ length: 600 }, (_, index) => `topic-${index}`)
    for (const group of 'ab')
      cluster.broker(group).topics.putAll(names.map((topicName) => ({ ...config, topicName })))
    let isDone = false
    const upgrade = run('cluster upgrade --yes').finally(() => {
      isDone = true
    })
    const later: string[] = []
    while (!isDone) {
      later.push(`later-${later.length}`)
      await run(`topic create ${later.at(-1)} --broker b`)
    }
    await upgrade
    const shareCounts = (topics: string[]) =>
      new Set(topics.map((name) => cluster.broker('a').catalogue.get(TOPICS, name)?.shares.length))
    assert.deepEqual(
      [shareCounts(names), shareCounts(later), await disputes()],
      [new Set([2]), new Set([1]), []],
    )
  })
})

describe('the keeper of the catalogue', { concurrency: true }, () => {
  async function joined(t: TestContext, sizes: Readonly<Record<string, number>>) {
    const test = await separate(t, sizes)
    await test.run('acl create-user ann --password secret')
    await test.run('cluster upgrade --yes')
    // a waiting broker accepts no stored user
    test.cli.credentials = { accessKey: 'inner', secretKey: INNER_SECRET }
    return test
  }

  it('moves to another group, which a restored follower finds [sweep]', async (t) => {
    const { backUp, cluster, holders, run } = await joined(t, { a: 1, b: 1, c: 1 })
    const restore = backUp('c')
    assert.match(await run('cluster recover-catalogue --yes', 1), /keeper a works/)
    await run('cluster move-catalogue b')
    await cluster.stop('a')
    await run('acl delete-user ann --yes')
    await restore()
    await cluster.settled()
    assert.deepEqual(holders('ann', ['b', 'c']), ['', 0])
    assert.match(await run('cluster upgrade --dry-run'), /no leader responds: a\./)
  })

  it('is replaced after a loss, and follows when it returns [sweep]', async (t) => {
    const { cluster, holders, run, start } = await joined(t, { a: 1, b: 1, c: 1 })
    await cluster.stop('b')
    await run('acl delete-user ann --yes')
    await cluster.stop('a')
    assert.match(await run('cluster recover-catalogue --yes', 1), /No leader of b responds/)
    await start('b')
    assert.match(await run('cluster recover-catalogue --yes'), /c keeps the catalogue/)
    await run('acl create-user bob --password secret')
    await start('a')
    await run('cluster recover-catalogue --to c --yes')
    assert.deepEqual(
      [holders('ann'), holders('bob')],
      [
        ['', 0],
        ['abc', 1],
      ],
    )
  })

  for (const isAlone of [false, true])
    it(`brings no deleted user back after a restore${isAlone ? ' and further changes [sweep]' : ''} [sweep]`, async (t) => {
      const { backUp, cluster, holders, run, start } = await joined(t, { a: 1, b: 1 })
      const restore = backUp('a')
      await run('acl delete-user ann --yes')
      if (isAlone) await cluster.stop('b')
      await restore()
      if (isAlone) {
        await run('topic create orders')
        await run('message send orders kept')
        await start('b')
        assert.match(await run('cluster recover-catalogue --yes', 1), /Choose the copy with --to/)
      }
      await run(`cluster recover-catalogue --yes${isAlone ? ' --to b' : ''}`)
      await cluster.settled()
      assert.deepEqual(holders('ann'), ['', 0])
      if (!isAlone) return
      await run('cluster upgrade --yes')
      assert.ok(cluster.broker('b').catalogue.get(TOPICS, 'orders'))
      assert.deepEqual(cluster.leader('a').texts(), ['kept'])
    })
})
