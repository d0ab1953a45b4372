import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { describe, it } from 'node:test'

/** Runs a command of package.json. It must not build, because other tests use dist/. */
function run(...words: string[]): { status: number | null; stdout: string; stderr: string } {
  const env = { ...process.env, CI_BUILT: process.cwd() }
  return spawnSync(process.execPath, words, { env, encoding: 'utf8', timeout: 240_000 })
}

const INTEROP = 'test/interop/run.mjs'
const KAFKA = 'test/kafka/run.mjs'
const CONNECTORS = 'test/connectors/run.mjs'

describe('the commands that run test suites', () => {
  const helps = [
    { command: [INTEROP], names: ['--check', 'mqadmin'] },
    { command: [KAFKA], names: ['--short', 'librdkafka'] },
    { command: [CONNECTORS], names: ['debezium', '--program', 'v1.5.0'] },
    { command: ['scripts/suite.mjs', 'browser'], names: ['--size', 'create-topic'] },
    { command: ['scripts/suite.mjs', 'crash'], names: ['loss', 'replication'] },
    { command: ['scripts/suite.mjs', 'crash', 'loss'], names: ['--keep'] },
    { command: ['scripts/suite.mjs', 'deploy'], names: ['--short', 'kubernetes'] },
    { command: ['scripts/suite.mjs', 'faults'], names: ['simulation', 'full-disk'] },
    { command: ['scripts/suite.mjs', 'faults', 'engine'], names: ['--seeds', 'etcd'] },
    { command: ['scripts/suite.mjs', 'faults', 'cluster'], names: ['--changes', '--short'] },
    { command: ['scripts/suite.mjs', 'monitoring'], names: ['--boards', 'promtool'] },
    { command: ['scripts/bench.mjs'], names: ['--scenarios', 'gate'] },
    { command: ['scripts/bench.mjs', 'gate'], names: ['--write'] },
  ]
  for (const { command, names } of helps) {
    it(`print their help: ${command.join(' ')}`, () => {
      const { status, stdout, stderr } = run(...command, '--help')
      assert.deepEqual({ status, stderr }, { status: 0, stderr: '' })
      for (const name of names) assert.ok(stdout.includes(name), name)
    })
  }

  const refusals = [
    { command: [INTEROP, '--check', 'no-such-name'], known: 'send-sync' },
    {
      command: [INTEROP, '--only', 'sdk,strict', '--check', 'send,no-such-name'],
      known: 'strict-many-files',
    },
    { command: [INTEROP, '--only', 'no-such-name'], known: 'java5-json' },
    { command: [KAFKA, '--part', 'no-such-name'], known: '2/3' },
    { command: ['scripts/suite.mjs', 'no-such-name'], known: 'kafka' },
    { command: ['scripts/test.mjs', 'ci.sweep', 'no-such-name'], known: 'No test file' },
    { command: ['scripts/test.mjs', '--no-such-name'], known: '--verbose' },
    { command: ['scripts/check.mjs', '--no-such-name'], known: '--list' },
    { command: [KAFKA, '--check', 'no-such-name'], known: 'group-static' },
    { command: [CONNECTORS, 'no-such-name'], known: 'debezium' },
    { command: [CONNECTORS, 'loggie', '--program', 'no-such-name'], known: 'v1.5.0' },
    { command: ['scripts/suite.mjs', 'crash', 'no-such-name'], known: 'replication' },
    { command: ['scripts/suite.mjs', 'faults', '--only', 'no-such-name'], known: 'full-disk' },
    { command: ['scripts/suite.mjs', 'faults', 'simulation', '--only', 'no-such-name'], known: 'planted' },
    { command: ['scripts/suite.mjs', 'faults', 'engine', '--only', 'no-such-name'], known: 'etcd' },
    { command: ['scripts/suite.mjs', 'faults', 'cluster', '--only', 'no-such-name'], known: 'two-groups' },
    { command: ['scripts/bench.mjs', '--scenarios', 'no-such-name'], known: 'pull-raw' },
  ]
  for (const { command, known } of refusals) {
    it(`refuse an unknown name and list the others: ${command.join(' ')}`, () => {
      const { status, stdout, stderr } = run(...command)
      assert.notEqual(status, 0)
      assert.equal(stdout, '')
      assert.ok(stderr.includes('no-such-name') && stderr.includes(known), stderr)
      assert.doesNotMatch(stderr, /^ +at /m)
    })
  }
})
