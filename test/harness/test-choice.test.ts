import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import { describe, it } from 'node:test'
import { modules as serverModules } from '#ternmq/server/modules.ts'
import { sourceOf } from './summary.ts'
import { chooseTests, FURTHER_NAMES, named, PROTOCOL_TESTS, TEXT_TESTS } from './test-choice.ts'

const TESTS = [
  'bench/soak/result.test.ts',
  'src/admin/table.test.ts',
  'src/modules/rocketmq/model/retry/retry.test.ts',
  'src/modules/amqp/amqp091/limits.test.ts',
  'src/modules/amqp/amqp10/links.test.ts',
  'src/modules/mqtt/model/wills.test.ts',
  'test/e2e/bridge/amqp-topics.test.ts',
  'test/e2e/amqp/jms-ports.test.ts',
  'test/e2e/mqtt/wills.test.ts',
  'test/e2e/amqp/queue-verbs.test.ts',
  'test/e2e/rocketmq/retry.test.ts',
  'test/reference-docs.test.ts',
]

/** The tests for a path, without those for any change. */
function chosen(path: string, tests = TESTS): readonly string[] | undefined {
  return chooseTests([path], tests)[0]?.files
}

describe('the tests of a change', () => {
  const cases = {
    'src/modules/amqp/amqp091/codec/frame.ts': [
      'src/modules/amqp/amqp091/limits.test.ts',
      'src/modules/amqp/amqp10/links.test.ts',
      'test/e2e/amqp/jms-ports.test.ts',
      'test/e2e/amqp/queue-verbs.test.ts',
    ],
    'src/modules/bridge': ['test/e2e/bridge/amqp-topics.test.ts'],
    'src/modules/rocketmq/remoting/send.ts': [
      'src/modules/rocketmq/model/retry/retry.test.ts',
      'test/e2e/rocketmq/retry.test.ts',
    ],
    'src/modules/mqtt/module.ts': ['src/modules/mqtt/model/wills.test.ts', 'test/e2e/mqtt/wills.test.ts'],
    'src/admin/verbs/queue.ts': ['src/admin/table.test.ts', 'test/e2e/amqp/queue-verbs.test.ts'],
    'src/modules/amqp/amqp091/README.md': ['test/reference-docs.test.ts'],
    'test/e2e/mqtt/client.ts': ['test/e2e/mqtt/wills.test.ts'],
    'bench/soak/probe.ts': ['bench/soak/result.test.ts'],
    'test/kafka/run.mjs': [],
    'test/e2e/deleted.test.ts': [],
  }
  for (const [path, files] of Object.entries(cases))
    it(`are chosen by name for ${path}`, () => assert.deepEqual(chosen(path), files))

  it('are all unit tests and one file per protocol below the modules, also for a new layer', () => {
    const files = [
      ...TESTS.slice(1, 6),
      'test/e2e/bridge/amqp-topics.test.ts',
      'test/e2e/amqp/jms-ports.test.ts',
    ]
    for (const path of ['src/store/log.ts', 'src/modules/contract/port.ts', 'src/new/a.ts', 'package.json'])
      assert.deepEqual(chosen(path), files, path)
  })

  it('include the sweeps of a changed test file, and each reason once', () => {
    const choices = chooseTests(
      ['test/e2e/rocketmq/retry.test.ts', 'src/admin/a.ts', 'src/admin/b.ts'],
      TESTS,
    )
    assert.deepEqual(
      choices.map(({ files, hasSweeps = false }) => [files[0], hasSweeps]),
      [
        ['test/e2e/rocketmq/retry.test.ts', true],
        ['src/admin/table.test.ts', false],
        ['test/reference-docs.test.ts', false],
      ],
    )
  })
})

describe('the rules that choose tests', () => {
  const tests = readdirSync('dist', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.js') && !name.includes('.sweep.'))
    .map((name) => sourceOf(`dist/${name}`))
  const outside = tests.filter((test) => test.startsWith('test/'))
  const modules = serverModules.map(({ name }) => name)

  it('name only tests and folders that exist', () => {
    const names = [...PROTOCOL_TESTS, ...TEXT_TESTS]
    const further = Object.values(FURTHER_NAMES).flat()
    const isMissing = (name: string): boolean =>
      named(names.includes(name) ? outside : tests, [name]).length === 0
    assert.deepEqual([...names, ...further].filter(isMissing), [])
    const isFolder = (name: string): boolean => existsSync(`src/${name}`)
    assert.deepEqual(
      Object.keys(FURTHER_NAMES).filter((name) => !isFolder(name)),
      [],
    )
  })

  it('choose the unit tests and end-to-end tests of a module, and no others', () => {
    assert.ok(modules.length > 0)
    for (const name of modules) {
      const folders = chosen(`src/modules/${name}/a.ts`, tests)?.map((file) => file.split('/', 3).join('/'))
      assert.deepEqual(new Set(folders), new Set([`src/modules/${name}`, `test/e2e/${name}`]))
    }
  })
})
