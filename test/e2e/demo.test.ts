import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { it } from 'node:test'
import { eventually } from '../harness/eventually.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'

it('ternmq demo runs a shop of three protocols, and leaves nothing after Ctrl+C [sweep]', async (t) => {
  const folder = testFolder(t)
  const demo = new ServerProcess(t, ['demo'], { environment: { TMPDIR: folder } })
  const printed = (pattern: RegExp) =>
    eventually(() => pattern.exec(demo.stdout)?.[1] ?? assert.fail(demo.tail))
  const cli = new TestCli({ namesrv: await printed(/-n (\S+) status/) })
  assert.equal((await fetch(await printed(/Dashboard +(\S+)/))).status, 200)
  for (const [command, expected] of [
    ['queue list', /shipping\.failed +classic +[1-9]/],
    ['group list', /analytics/],
    ['session list', /fridge-4 +offline/],
    ['tail fridges --max 1', /celsius/],
  ] as const)
    await eventually(async () => assert.match((await cli.run(...command.split(' '))).out, expected))
  // The slow group must move in all partitions, or it would soon count as stuck.
  await eventually(async () => {
    const queues = await cli.rows<{ committed?: number }>('group', 'queues', 'analytics')
    assert.equal(queues.filter(({ committed }) => committed).length, 3, JSON.stringify(queues))
  })

  const { code, stderr } = await demo.stop('SIGINT')
  assert.deepEqual([code, stderr, readdirSync(folder)], [0, '', []])
})

it('ternmq demo ends by itself [sweep]', async (t) => {
  const { code, stdout } = await new ServerProcess(t, ['demo', '--minutes', '0.01']).ended
  assert.equal(code, 0)
  assert.match(stdout, /The demo has ended/)
})
