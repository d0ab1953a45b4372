import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { describe, it } from 'node:test'
import { until } from '../harness/eventually.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestMachine } from '../harness/test-machine.ts'

describe('a single broker', () => {
  it('becomes the first shard while it runs, and its backups continue when shards come and go', async (t) => {
    const [machine, backups] = [await TestMachine.create(t), testFolder(t)]
    const backUp = async (): Promise<void> => {
      const { code, stderr, stdout } = await new ServerProcess(t, [
        'backup',
        backups,
        '--store-path-root-dir',
        machine.dir,
      ]).ended
      assert.equal(code, 0, stdout + stderr)
    }
    await machine.start()
    await machine.run('message send orders alone')
    assert.ok(!existsSync(`${machine.dir}/ternmq/machine.json`))
    await machine.run('cluster upgrade --keeper broker-a --yes')
    await machine.operate('add-group extra --wait')
    // the supervisor's log line can arrive after the response
    await until(() => machine.startedGroups.length > 0)
    assert.deepEqual(machine.startedGroups, ['extra'])
    await backUp()

    await machine.start('--shards', '2')
    assert.deepEqual(machine.startedGroups, ['broker-a-1', 'extra'])
    assert.match(await machine.run('message print orders'), /alone/)
    await machine.operate('remove-group extra --accept-loss --yes --wait')
    await until(() => !existsSync(`${machine.dir}/shard-1`))
    await backUp()

    const stranger = createServer().listen(machine.ports.broker + 10, '127.0.0.1')
    t.after(() => stranger.close())
    await once(stranger, 'listening')
    await machine.operate('add-group blocked')
    await until(async () => /^group blocked: port \d+ on \S+ is in use/.test(await machine.problem()))
    await machine.stop()
    assert.match(
      (await machine.cli.run('store', 'check', machine.dir)).error,
      /each of these stores: \S+shard-2/,
    )
  })
})
