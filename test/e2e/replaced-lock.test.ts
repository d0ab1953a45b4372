import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it } from 'node:test'
import { ClientError, connect } from '#ternmq/client/index.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

it('a broker whose lock file is replaced by another program refuses messages, reports that program, and ends', async (t) => {
  const dir = testFolder(t)
  const ports = ['--namesrv-port', '0', '--listen-port', '0', '--http-port', '0']
  const server = new ServerProcess(t, ['start', ...ports, '--store-path-root-dir', dir])
  const { namesrv } = (await server.logged('ready')) as { namesrv: { port: number } }
  const client = await connect({ namesrv: `127.0.0.1:${namesrv.port}` })
  t.after(() => client.close())
  await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
  writeFileSync(join(dir, 'lock'), 'lock') // like RocketMQ
  const producer = client.producer({ retries: 0 })
  await assert.rejects(
    async () => {
      for (;;) await producer.send({ topic: 'orders', body: 'late' })
    },
    // clients must not see the path of the store
    (error) => error instanceof ClientError && !error.message.includes(dir),
  )
  const { code, stdout, stderr } = await server.ended
  assert.equal(code, 1)
  const reason = `${join(dir, 'lock')} was taken by a RocketMQ broker; this process stops writing`
  assert.equal(stderr, `ternmq: ${reason}\n`)
  // the last line must not be about a retry
  assert.equal(JSON.parse(stdout.trim().split('\n').at(-1) ?? '').msg, reason)
})
