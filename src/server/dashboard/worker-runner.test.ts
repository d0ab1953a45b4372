import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { TestExchange } from '../../dashboard/test-kit/test-exchange.ts'
import { WorkerRunner } from './worker-runner.ts'

/** A worker whose behaviour depends on the route. */
const PROGRAM = `
  import { parentPort, resourceLimits } from 'node:worker_threads'
  parentPort.on('message', ({ id, request: { route } }) => {
    if (route === 'throw') throw new Error('broken')
    if (route === 'exit') process.exit(3)
    parentPort.postMessage({ id, type: 'head', statusCode: 200, headers: { heap: resourceLimits.maxOldGenerationSizeMb } })
    if (route === 'ok') parentPort.postMessage({ id, type: 'done' })
  })`

function started(t: TestContext) {
  const clock = new VirtualClock(0)
  const ignore = (): void => undefined
  const errors: string[] = []
  const runner = new WorkerRunner({
    clock,
    log: { debug: ignore, info: ignore, warn: ignore, error: (_, text) => errors.push(text) },
    file: new URL(`data:text/javascript,${encodeURIComponent(PROGRAM)}`),
    version: '1',
    access: () => ({ namesrv: [], origin: { via: 'dashboard' }, security: {} }),
  })
  t.after(() => runner.close())
  const caller = { owner: '', credentials: undefined, address: '' }
  const run = async (route: string): Promise<TestExchange> => {
    const reply = new TestExchange('')
    const request = {
      route,
      caller,
      method: 'GET',
      query: '',
      body: undefined,
      isStream: false,
      isReadOnly: false,
    }
    await runner.run(request, reply, { signal: new AbortController().signal, onChange: ignore })
    return reply
  }
  return { clock, errors, run, runner }
}

describe('the worker of the dashboard', () => {
  it('starts with the first call, has a limited heap, and ends after a minute without calls', async (t) => {
    const { clock, errors, run, runner } = started(t)
    assert.equal(runner.isRunning, false)
    for (const _ of [1, 2]) {
      assert.equal((await run('ok')).headers.heap, 256)
      await clock.advance(59_000)
      assert.equal(runner.isRunning, true)
    }
    await clock.advance(1000)
    assert.deepEqual([runner.isRunning, errors], [false, []])
  })

  it('can start before a call, and ends if none comes', async (t) => {
    const { clock, runner } = started(t)
    runner.prepare()
    assert.equal(runner.isRunning, true)
    await clock.advance(60_000)
    assert.equal(runner.isRunning, false)
  })

  for (const route of ['throw', 'exit'])
    it(`fails its calls after a ${route}, and is replaced`, async (t) => {
      const { errors, run } = started(t)
      const stream = run('stream')
      await run('ok')
      await assert.rejects(run(route), { kind: 'internal' })
      assert.equal((await stream).isDestroyed, true)
      assert.deepEqual([(await run('ok')).statusCode, errors.length], [200, 1])
    })
})
