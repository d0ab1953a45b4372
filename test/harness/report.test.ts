import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'

/** Runs a suite with this body in a process of its own. */
function run(body: string, after = ''): { status: number | null; last: string | undefined; stdout: string } {
  const program = `import { exitAfterReport, expectExit, runSuite } from '${new URL('report.js', import.meta.url)}'
    await runSuite('suite', async (report) => { ${body} })
    ${after}`
  const { status, stdout } = spawnSync(
    process.execPath,
    [`--test-reporter=${new URL('reporter.js', import.meta.url)}`, '--input-type=module', '-e', program],
    { encoding: 'utf8', env: { ...process.env, NODE_TEST_CONTEXT: undefined }, timeout: 60_000 },
  )
  return { status, last: stdout.trimEnd().split('\n').at(-1), stdout }
}

describe('the report of a suite', () => {
  it('runs checks at the same time, and counts skipped ones apart', () => {
    const { last, status, stdout } = run(`let end
      const ended = new Promise((resolve) => { end = resolve })
      void report.check('first', () => ended)
      await report.check('second', () => {})
      end('7 messages')
      report.pass('elsewhere', 5)
      report.skip('disk', 'missing root')`)
    assert.deepEqual([status, last], [0, '3 passed, 0 failed, 1 skipped'])
    assert.match(stdout, /first.*7 messages.*missing root/s)
  })

  it('continues after a failed check, and counts each failure once', () => {
    const { last, status, stdout } = run(`
      const isPassed = await report.check('first', () => { throw new Error('lost') })
      if (!isPassed && report.hasFailed) report.pass('next', 1)
      report.fail('elsewhere', 'doubled')`)
    assert.deepEqual([status, last], [1, '1 passed, 2 failed, 0 skipped'])
    assert.match(stdout, /failing tests.*lost.*doubled/s)
  })

  it('fails after an error between checks', () => {
    const { last, status } = run(`report.pass('first', 1); throw new Error('no broker')`)
    assert.deepEqual([status, last], [1, '1 passed, 1 failed, 0 skipped'])
  })

  it('fails without a check', () => {
    const { last, status } = run('')
    assert.deepEqual([status, last], [1, '0 passed, 1 failed, 0 skipped'])
  })

  it('is complete if the process exits with open handles', () => {
    const { last, status } = run(
      `setInterval(() => {}, 1000); report.fail('first', 'lost')`,
      'exitAfterReport()',
    )
    assert.deepEqual([status, last], [1, '0 passed, 1 failed, 0 skipped'])
  })

  it('fails if the process should exit but has open handles', () => {
    const { status, stdout } = run(`setInterval(() => {}, 1000); report.pass('first', 1)`, 'expectExit(1)')
    assert.equal(status, 1)
    assert.match(stdout, /still runs.*Timeout/)
    assert.equal(run(`report.pass('first', 1)`, 'expectExit()').status, 0)
  })

  it('ends the process after an uncaught error', () => {
    const { status, stdout } = run(`Promise.reject(new Error('stray'))
      await new Promise(() => setInterval(() => {}, 1000))`)
    assert.equal(status, 1)
    assert.match(stdout, /uncaught error: Error: stray/)
  })
})
