import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { type Ended, FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'

/** Servers that only the commands of one test can find. */
class User {
  readonly dir: string
  readonly #t: TestContext

  constructor(t: TestContext) {
    this.#t = t
    this.dir = testFolder(t)
  }

  async start(...words: string[]): Promise<ServerProcess> {
    const server = this.#run([...words, ...FREE_PORTS, '--store-path-root-dir', testFolder(this.#t)])
    await server.logged('ready', words[0] === 'mqbroker' ? 'broker' : 'namesrv')
    return server
  }

  shutdown(part: string): Promise<Ended> {
    return this.#run(['mqshutdown', part]).ended
  }

  #run(words: readonly string[]): ServerProcess {
    return new ServerProcess(this.#t, words, { environment: { TERNMQ_RUN_DIR: this.dir } })
  }
}

describe('ternmq mqshutdown', { skip: process.platform === 'win32' }, () => {
  it('stops the servers with that part, and returns when they have ended', async (t) => {
    const user = new User(t)
    const namesrv = await user.start('mqnamesrv')
    const address = String((await namesrv.logged('ready', 'clients')).clients).replace('NAMESRV_ADDR=', '')
    const broker = await user.start('mqbroker', '-n', address, 'brokerName=room@b')
    const { code, stdout } = await user.shutdown('broker')
    assert.equal(code, 0)
    assert.match(stdout, new RegExp(`^Stopped process ${broker.pid} \\(broker room@b in /.*\\)\\.\\n$`))
    assert.throws(() => process.kill(Number(broker.pid), 0), { code: 'ESRCH' })
    assert.equal((await broker.ended).code, 0)
    const again = await user.shutdown('broker')
    assert.equal(again.code, 1)
    assert.match(again.stderr, /runs no broker/)
    assert.match((await user.shutdown('namesrv')).stdout, new RegExp(`${namesrv.pid} \\(NameServer in`))
    assert.deepEqual(readdirSync(user.dir), [])
  })

  it('stops shards through their supervisor [sweep]', async (t) => {
    const user = new User(t)
    const server = await user.start('start', '--shards', '2')
    const { stdout } = await user.shutdown('broker')
    assert.match(stdout, new RegExp(`^Stopped process ${server.pid} \\(NameServer and broker .*\\n$`))
    assert.equal((await server.ended).code, 0)
  })

  it('leaves a process alone that has got the id of a killed server [sweep]', async (t) => {
    const user = new User(t)
    const [killed, other] = await Promise.all([user.start('mqnamesrv'), new User(t).start('mqnamesrv')])
    killed.signal('SIGKILL')
    await killed.ended
    const record = join(user.dir, readdirSync(user.dir).find((name) => name.endsWith('.server')) ?? '')
    writeFileSync(record, readFileSync(record, 'utf8').replace(`:${killed.pid},`, `:${other.pid},`))
    assert.match((await user.shutdown('namesrv')).stderr, /runs no NameServer/)
    assert.deepEqual(readdirSync(user.dir), [])
    assert.doesNotMatch(other.stdout, /stopped/)
  })
})
