import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { markRestored } from '#ternmq/backup/saved-catalogue.ts'
import { TWINS_FOLDER } from '#ternmq/store/files/store-layout.ts'
import { eventually } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { copyFolder } from '../harness/raft-member.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestMachine } from '../harness/test-machine.ts'
import { GUARDED, ROOT } from './guarded.ts'

/** Prepares a group with other ports and a copy of the store. */
async function restore(from: JoinedCluster, group: string, to: JoinedCluster): Promise<void> {
  await to.prepare(group, 1, { startWithoutCatalogue: 'true' })
  const { disk } = to.members(group)[0] ?? assert.fail()
  await from.broker(group).lifecycle.syncTables(30_000)
  copyFolder(from.leader(group).disk, '/store', disk)
  // a backup has no twins, which would undo the mark
  disk.renameSync(TWINS_FOLDER.pathIn('/store'), '/twins')
  markRestored(disk, '/store')
}

async function waits(cluster: JoinedCluster, group: string, reason: RegExp): Promise<void> {
  await eventually(() => assert.match(cluster.leader(group).system?.registrationProblem ?? '', reason))
}

describe('a restored store with a catalogue', { concurrency: true }, () => {
  it('leaves the original cluster alone, and serves when that has stopped', async (t) => {
    const [original, trial] = [await JoinedCluster.start(t, { a: 1, b: 1 }), await JoinedCluster.start(t, {})]
    const { position } = original.broker('a').catalogue
    for (const group of 'ab') await restore(original, group, trial)
    await trial.start('a', 'b')
    await waits(trial, 'a', /a runs at \S+ already/)
    await waits(trial, 'b', /a runs at \S+ with other NameServers/)
    assert.match((await trial.cli.run('cluster', 'recover-catalogue', '--yes')).error, /--without-catalogue/)
    assert.deepEqual(original.broker('a').catalogue.position, position)
    await original.stop('a', 'b')
    await trial.settled()
  })

  for (const isLost of [false, true])
    it(`does not serve as the keeper while a group is ${isLost ? 'lost' : 'down'} [sweep]`, async (t) => {
      const [original, copy] = [
        await JoinedCluster.start(t, { a: 1, b: 1 }),
        await JoinedCluster.start(t, {}),
      ]
      await restore(original, 'a', copy)
      await original.cli.json('topic', 'create', 'later')
      await restore(original, 'b', copy)
      await original.stop('a', 'b')
      await copy.start('a')
      await waits(copy, 'a', /b can have newer changes/)
      if (!isLost) {
        await copy.start('b')
        await waits(copy, 'a', /which this keeper lacks/)
      }
      await copy.cli.json('cluster', 'recover-catalogue', '--yes', '--ignore-absent')
      await copy.settled()
      assert.equal(copy.broker('a').topics.get('later') === undefined, isLost)
    })

  it('starts with its shards and users, with and without the catalogue [sweep]', async (t) => {
    const [backups, file] = [testFolder(t), `${testFolder(t)}/broker.conf`]
    writeFileSync(
      file,
      Object.entries(GUARDED)
        .map((each) => each.join('='))
        .join('\n'),
      { mode: 0o600 },
    )
    const run = async (command: string, { dir }: TestMachine, ...flags: string[]): Promise<void> => {
      const { code, stderr } = await new ServerProcess(t, [
        command,
        backups,
        '--store-path-root-dir',
        dir,
        ...flags,
      ]).ended
      assert.equal(code, 0, stderr)
    }
    const start = (machine: TestMachine): Promise<void> => {
      machine.cli.credentials = ROOT
      return machine.start('--shards', '2', '-c', file)
    }
    const original = await TestMachine.create(t)
    await start(original)
    await original.run('topic create orders')
    await original.run('message send orders kept')
    await run('backup', original)
    await original.stop()
    for (const flags of [['--without-catalogue'], []]) {
      const copy = await TestMachine.create(t)
      await run('restore', copy, ...flags)
      await start(copy)
      assert.match(await eventually(() => copy.run('message print orders')), /kept/)
      await copy.run('cluster upgrade --yes')
      await copy.run('topic create next')
      await copy.stop()
    }
  })
})
