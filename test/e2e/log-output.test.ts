import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, it } from 'node:test'
import type { Endpoint } from '#ternmq/base/host.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

describe('the log of a server', () => {
  it('counts lost lines after its reader has ended, and the server still stops cleanly', async (t) => {
    const server = new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t)])
    const { broker, http } = (await server.logged('ready')) as Record<'broker' | 'http', Endpoint>
    await server.closeOutput()
    // a frame that is too long is logged
    await once(connect(broker.port, '127.0.0.1').end(Buffer.alloc(8, 0x7f)).resume(), 'close')
    const page = await (await fetch(`http://127.0.0.1:${http.port}/metrics`)).text()
    assert.match(page, /^ternmq_lost_log_lines_total\S* [1-9]/m)
    server.signal('SIGHUP')
    assert.equal((await fetch(`http://127.0.0.1:${http.port}/readyz`)).status, 200)
    assert.equal((await server.stop('SIGTERM')).code, 0)
  })
})
